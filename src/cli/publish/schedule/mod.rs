//! These files run `publish` on a schedule. `--schedule` prints a CronJob, whose pods run the same command with `--from-job`.

mod cron_job;
mod pod_command;
mod time;

pub(super) use cron_job::print;
pub(super) use pod_command::CommandLine;

use crate::cli::failure::Stop;
use clap::builder::NonEmptyStringValueParser;
use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::tz::TimeZone;

const HEADING: &str = "CronJob";

#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(group = clap::ArgGroup::new("scheduled").args(["schedule", "from_job"]))]
pub(super) struct Schedule {
    /// Print a CronJob that runs this command on a cron schedule, such as '0 4 * * *'. Publishes nothing now.
    #[arg(id = "schedule", long = "schedule", value_name = "CRON", value_parser = time::cron, help_heading = HEADING)]
    #[arg(requires_all = ["image", "password_secret"], conflicts_with_all = ["candidate", "invocation_id"])]
    pub cron: Option<String>,
    /// Time zone of the schedule and of {scheduled_date:Date}, such as Europe/Berlin. Defaults to UTC.
    #[arg(long, value_name = "ZONE", value_parser = time::zone, requires = "scheduled", conflicts_with = "file", help_heading = HEADING)]
    time_zone: Option<TimeZone>,
    /// The operator's image, which the pods run.
    #[arg(long, value_parser = NonEmptyStringValueParser::new(), requires = "schedule", help_heading = HEADING)]
    image: Option<String>,
    /// Secret with the ClickHouse user's password. KEY defaults to `password`.
    #[arg(long, value_name = "NAME[/KEY]", value_parser = secret, requires = "schedule", help_heading = HEADING)]
    password_secret: Option<(String, String)>,
    /// ClusterRole that the pods get in their namespace. Defaults to publication-author.
    #[arg(long, value_name = "NAME", requires = "schedule", help_heading = HEADING)]
    author_role: Option<String>,
    /// For a CronJob's pods: --invocation-id is the Job's name, which gives {scheduled_time:DateTime} and {scheduled_date:Date}.
    #[arg(long, requires = "invocation_id", conflicts_with = "candidate", help_heading = HEADING)]
    from_job: bool,
}

impl Schedule {
    /// The query parameters that the schedule gives to this run. A query that uses none can run in a Job of any name.
    pub(super) fn parameters(&self, query: &str, job: Option<&str>) -> Result<Vec<(String, String)>, Stop> {
        let now = Timestamp::now();
        let at = match job {
            _ if !time::is_used_by(query) => return Ok(Vec::new()),
            Some(job) if self.from_job => time::of_job(job, now).map_err(Stop::Refused)?,
            // For the check that --param does not set them too.
            _ if self.cron.is_some() => now,
            _ => return Ok(Vec::new()),
        };
        Ok(time::parameters(at, self.time_zone.clone().unwrap_or(TimeZone::UTC)))
    }

    fn zone_name(&self) -> &str {
        self.time_zone.as_ref().and_then(TimeZone::iana_name).unwrap_or("UTC")
    }
}

fn secret(text: &str) -> Result<(String, String), &'static str> {
    let (name, key) = text.split_once('/').unwrap_or((text, "password"));
    let is_name =
        !name.is_empty() && name.bytes().all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
    let is_key = !key.is_empty() && key.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b));
    (is_name && is_key)
        .then(|| (name.to_owned(), key.to_owned()))
        .ok_or("write the name of a Secret in the CronJob's namespace, as NAME or NAME/KEY")
}
