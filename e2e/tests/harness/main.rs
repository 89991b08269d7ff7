//! The tests of the test cluster itself, and of what a user meets first: the chart, the plugin, the demo and the manual's examples.

#![allow(clippy::unwrap_used)] // helpers of tests are tests as well

mod chart;
mod ddl;
mod demo;
mod keeper;
mod manual;
mod plugin;
mod proxy;
mod quickstart;
mod smoke;
