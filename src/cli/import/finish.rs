//! `import --finish` plans every publication, has the writers stopped, copies the rest, and publishes.

use super::{Run, check, screen};
use crate::cli::confirm;
use crate::cli::exit::REFUSED;
use crate::cli::failure::Stop;
use crate::cli::output::{Format, note};
use crate::import::{Ending, Import};
use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::time::Instant;

impl Run<'_> {
    pub(super) async fn finish(&mut self, import: &mut Import<'_>) -> Result<u8, Stop> {
        note("Waiting for the new replicas, and planning the publications.");
        import.replicate().await?;
        import.name_candidates().await?;
        let planned = self.publications.plan(&import.candidates(), self.report).await;
        import.take_back_candidates().await?;
        let written_before = planned?;
        if !self.report.errors.is_empty() {
            return Ok(REFUSED);
        }
        import.await_source().await?;
        self.estimate(import).await?;
        // Whoever stops the writers should know of an approval first.
        self.report.warnings.iter().for_each(|warning| note(&format!("warning: {warning}")));
        self.report.told_warnings = self.report.warnings.len();
        let pause = screen::pause(self.report, import.reports().iter().map(|it| &**it));
        let stopped = import.keep_up(self.stop_writers(&pause)).await?;
        let code = self.switch(import, &written_before).await;
        self.report.pause_seconds = stopped.elapsed().as_secs_f64();
        code
    }

    /// Gives the time since which they have been stopped.
    async fn stop_writers(&self, pause: &str) -> Result<Instant, Stop> {
        let Some(command) = self.args.stop_writers.clone() else {
            if self.args.yes {
                return Ok(self.begun);
            }
            note(pause);
            let question = "Stop the source's writers now. Type yes when they have stopped: ";
            // A slip such as `y` does not end the command, because by now the writers may have stopped.
            loop {
                match confirm::answer(std::io::stderr(), Format::Table, question, "")
                    .await
                    .map_err(Stop::Refused)?
                    .as_str()
                {
                    "yes" => return Ok(Instant::now()),
                    "no" | "n" | "" => {
                        return Err(Stop::Refused(
                            "you did not type yes. Nothing was published, and the copy is kept".to_owned(),
                        ));
                    }
                    _ => {}
                }
            }
        };
        note(&format!("{pause}\nStopping the writers."));
        let (begun, (sender, ended)) = (Instant::now(), tokio::sync::oneshot::channel());
        // Standard output is for the report. Neither a signal nor the end of the program waits for this thread.
        std::thread::spawn(move || {
            sender.send(
                Command::new("sh").args(["-c", &command]).stdout(Stdio::from(std::io::stderr())).status(),
            )
        });
        let why = match ended.await {
            Ok(Ok(status)) if status.success() => return Ok(begun),
            Ok(Ok(status)) => status.to_string(),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        Err(Stop::Refused(format!(
            "--stop-writers failed ({why}). Nothing was published, and the copy is kept"
        )))
    }

    async fn switch(
        &mut self,
        import: &mut Import<'_>,
        written_before: &BTreeSet<String>,
    ) -> Result<u8, Stop> {
        note("Copying the rest.");
        screen::beside(self.progress, self.destination, import.copy_the_rest()).await?;
        import.name_candidates().await?;
        let looked = import.look().await;
        if looked != Ok(BTreeSet::new()) {
            import.take_back_candidates().await?;
            return Err(Stop::Refused(format!(
                "a writer went on, and changed {}. Nothing was published. Stop it, and run the command again",
                Vec::from_iter(looked?).join(", ")
            )));
        }
        let candidates = import.candidates();
        note(&format!(
            "Publishing {} table(s).",
            BTreeSet::from_iter(candidates.iter().map(|it| &it.table)).len()
        ));
        self.is_publishing = true;
        let objects = self.publications.create(&candidates, written_before).await?;
        let code = self
            .publications
            .follow(&objects, self.report, &mut |candidate| import.note_published(candidate))
            .await?;
        self.is_publishing = false;
        if code != 0 {
            return Ok(code);
        }
        let old_tables = self.publications.earlier().await?.old_tables;
        self.report.errors.extend(self.destination.drop_old_tables(&old_tables).await?);
        if !self.report.errors.is_empty() {
            return Ok(REFUSED);
        }
        let after = "the tables were published, but they may lack the source's last rows";
        let changed = import.look().await.map_err(|error| error.within(after))?;
        if !changed.is_empty() {
            return Err(Stop::Refused(format!(
                "a writer went on, and {} changed while the tables were published. Do not use the new cluster yet. \
                 Stop the writer, and run the command again with{}",
                Vec::from_iter(changed.iter().map(String::as_str)).join(", "),
                String::from_iter(changed.iter().map(|name| format!(" --replace {name}")))
            )));
        }
        import.clean_up().await?;
        import.create_the_last(self.report).await?;
        self.report.diff = Some(check::command(self.args, self.destination.cluster(), import));
        self.end(Ending::Finished)
    }
}
