//! Y-4, Y-9: what a rebuild does to those who write to the table.

mod kafka;
mod pause;

use crate::case::{Case, case};
use crate::shapes::ONE_SERVER;

pub const CASES: &[Case] = &[
    case("rebuild_pause_waits_for_a_slow_replica", 2, |s| Box::pin(pause::slow_replica(s))),
    case("rebuild_pause_does_not_grow_with_the_table", 2, |s| Box::pin(pause::bounded(s))),
    case("rebuild_pause_is_shown_and_reported", 2, |s| Box::pin(pause::shown_and_reported(s))).by_default(),
    case("rebuild_pause_ends_before_the_operator", 2, |s| Box::pin(pause::terminated(s))),
    case("rebuild_pause_and_a_queued_insert", ONE_SERVER, |s| Box::pin(pause::queued_insert(s))),
    case("rebuild_pause_loses_a_first_insert", ONE_SERVER, |s| Box::pin(pause::first_insert_is_lost(s))),
    case("rebuild_pause_loses_a_queued_insert", ONE_SERVER, |s| Box::pin(pause::queued_insert_is_lost(s))),
    case("rebuild_kafka_risks", ONE_SERVER, |s| Box::pin(kafka::risks(s))),
    case("rebuild_kafka_with_one_view", 2, |s| Box::pin(kafka::exactly_once(s, kafka::ONE_VIEW))),
    case("rebuild_kafka_with_two_views", 2, |s| Box::pin(kafka::exactly_once(s, kafka::TWO_VIEWS))),
    case("rebuild_kafka_through_a_null_table", 2, |s| Box::pin(kafka::exactly_once(s, kafka::CHAIN))),
];
