//! Conditions as a pure function of the old ones: a time changes only when a status does.

use super::room::Room;
pub(crate) use crate::api::is_true;
use crate::api::{ConditionType, Reason, Word};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;

/// Conditions being rewritten: what is not set again is dropped.
#[derive(Debug)]
pub(crate) struct Conditions<'a> {
    old: &'a [Condition],
    new: Vec<Condition>,
    generation: Option<i64>,
    now: Time,
    /// Longest message, in bytes.
    bytes_max: usize,
}

impl<'a> Conditions<'a> {
    pub(crate) fn new(old: &'a [Condition], generation: Option<i64>, now: Time) -> Self {
        Self { old, new: Vec::new(), generation, now, bytes_max: Room::FULL.condition }
    }

    /// With less room for each message.
    pub(crate) fn within(self, bytes_max: usize) -> Self {
        Self { bytes_max, ..self }
    }

    /// Sets a condition; equal status keeps its transition time.
    pub(crate) fn set(&mut self, kind: ConditionType, is: bool, reason: impl Into<Reason>, message: &str) {
        self.say(kind.as_str(), if is { "True" } else { "False" }, reason.into(), message);
    }

    /// Sets a condition that exists only while this finding stands.
    pub(crate) fn raise(&mut self, kind: &str, why: &Finding) {
        self.say(kind, "True", why.code.into(), &why.message);
    }

    /// Nobody knows.
    pub(crate) fn unknown(&mut self, kind: ConditionType, reason: impl Into<Reason>, message: &str) {
        self.say(kind.as_str(), "Unknown", reason.into(), message);
    }

    /// Something before it stands in the way, so it was not looked at.
    pub(crate) fn not_reached(&mut self, kind: ConditionType) {
        self.unknown(kind, Word::NotReached, "");
    }

    fn say(&mut self, kind: &str, status: &str, reason: Reason, message: &str) {
        let before = self.old.iter().find(|c| c.type_ == kind && c.status == status);
        self.new.push(Condition {
            type_: kind.to_owned(),
            status: status.to_owned(),
            reason: reason.as_str().to_owned(),
            message: cut(message, self.bytes_max),
            observed_generation: self.generation,
            last_transition_time: before.map_or_else(|| self.now.clone(), |c| c.last_transition_time.clone()),
        });
    }

    /// Keeps an old condition as it is: nothing new is known about it.
    pub(crate) fn keep(&mut self, kind: ConditionType) {
        let kept = self.old.iter().find(|c| c.type_ == kind.as_str());
        self.new.extend(kept.map(|c| Condition { message: cut(&c.message, self.bytes_max), ..c.clone() }));
    }

    /// The message of the old condition, if that was true.
    pub(crate) fn old_message_if_true(&self, kind: ConditionType) -> Option<&'a str> {
        let old = self.old.iter().find(|c| c.type_ == kind.as_str() && c.status == "True")?;
        Some(&old.message)
    }

    /// Keeps an old condition, if there is one.
    pub(crate) fn keep_or_not_reached(&mut self, kind: ConditionType) {
        if self.old.iter().any(|c| c.type_ == kind.as_str()) {
            self.keep(kind);
        } else {
            self.not_reached(kind);
        }
    }

    /// Keeps an old condition that is true.
    pub(crate) fn keep_true(&mut self, kind: ConditionType) {
        if is_true(self.old, kind) { self.keep(kind) } else { self.not_reached(kind) }
    }

    /// Sets `Admitted`. Without warnings it keeps those that it has.
    pub(crate) fn admitted(&mut self, warnings: &[Finding]) {
        let kind = ConditionType::Admitted;
        if !warnings.is_empty() {
            let messages: Vec<&str> = warnings.iter().map(|f| f.message.as_str()).collect();
            self.set(kind, true, Word::AdmittedWithWarnings, &joined(&messages, "; ", self.bytes_max));
        } else if self.admission_warnings().is_some() {
            self.keep(kind);
        } else {
            self.set(kind, true, Word::Admitted, "all admission checks passed");
        }
    }

    /// Sets `Admitted` in a pass that did not take the record. Such a pass sees only writers (N-3) and what is left to do (N-9), so
    /// its warnings are added to those of the admission.
    pub(crate) fn still_admitted(&mut self, warnings: &[Finding]) {
        let Some(old) = self.admission_warnings() else { return self.admitted(warnings) };
        let writers = warnings.iter().filter(|f| f.is_about(Rule::N3));
        let news = writers.map(|f| f.message.as_str()).filter(|message| !old.contains(message));
        let message = news.fold(old.to_owned(), |all, message| format!("{all}; {message}"));
        let left = warnings.iter().rev().filter(|f| f.is_about(Rule::N9) && !old.contains(&f.message));
        let message = left.fold(message, |all, finding| format!("{}; {all}", finding.message));
        self.set(ConditionType::Admitted, true, Word::AdmittedWithWarnings, &message);
    }

    fn admission_warnings(&self) -> Option<&str> {
        let old =
            self.old.iter().find(|c| c.type_ == ConditionType::Admitted.as_str() && c.status == "True")?;
        (old.reason == Word::AdmittedWithWarnings.as_str()).then_some(old.message.as_str())
    }

    pub(crate) fn finish(mut self) -> Vec<Condition> {
        self.new.sort_by(|a, b| a.type_.cmp(&b.type_));
        self.new
    }
}

/// First line, valid UTF-8, at most so many bytes.
pub(crate) fn cut(text: &str, bytes_max: usize) -> String {
    let line = text.lines().next().unwrap_or_default();
    if line.len() <= bytes_max {
        return line.to_owned();
    }
    let mark = '…';
    let mut end = bytes_max - mark.len_utf8();
    while !line.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{mark}", &line[..end])
}

/// One text of several, within a bound. Whole ones only, unless the first alone is too long; what does not fit is counted.
pub(crate) fn joined(texts: &[&str], separator: &str, bytes_max: usize) -> String {
    let more = |rest: usize| if rest > 0 { format!("; and {rest} more") } else { String::new() };
    let Some((first, others)) = texts.split_first() else { return String::new() };
    let room = bytes_max.saturating_sub(more(others.len()).len());
    if first.len() > room {
        return format!("{}{}", cut(first, room), more(others.len()));
    }
    let mut text = (*first).to_owned();
    for (at, other) in others.iter().enumerate() {
        let rest = others.len() - at;
        if text.len() + separator.len() + other.len() + more(rest - 1).len() > bytes_max {
            text.push_str(&more(rest));
            break;
        }
        text.push_str(separator);
        text.push_str(other);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: K29
    #[test]
    fn messages_are_cut_at_a_character() {
        assert_eq!(cut("a\nb", 256), "a");
        let long = "ä".repeat(300);
        let short = cut(&long, 256);
        assert!(short.len() <= 256 && short.ends_with('…'));
        assert_eq!(cut("", 256), "");
    }

    // proves: N-3
    #[test]
    fn a_later_warning_is_added_once_to_those_of_the_admission() {
        let warning = |text| {
            [Finding::warn(publication_protocol::types::code::ErrorCode::DependentsPresent, "N-3", text)]
        };
        let mut old = Vec::new();
        for text in ["a view", "a writer", "a writer"] {
            let mut next = Conditions::new(&old, Some(1), Time(k8s_openapi::jiff::Timestamp::UNIX_EPOCH));
            next.still_admitted(&warning(text));
            old = next.finish();
        }
        assert_eq!(old[0].message, "a view; a writer");
    }

    #[test]
    fn a_condition_that_did_not_change_keeps_its_time() {
        let at = |second: i64| Time(k8s_openapi::jiff::Timestamp::from_second(second).unwrap());
        let mut first = Conditions::new(&[], Some(1), at(1));
        first.set(ConditionType::Ready, true, Word::Published, "");
        let old = first.finish();
        let mut second = Conditions::new(&old, Some(1), at(2));
        second.set(ConditionType::Ready, true, Word::AlreadyPublished, "");
        assert_eq!(second.finish()[0].last_transition_time, at(1));
        let mut third = Conditions::new(&old, Some(1), at(2));
        third.set(ConditionType::Ready, false, Word::Progressing, "");
        assert_eq!(third.finish()[0].last_transition_time, at(2));
    }
}
