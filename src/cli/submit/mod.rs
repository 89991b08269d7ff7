//! These files create a ClusterPublication once, and follow it to an exit code that suits a scheduler. `publish` and `rollback`
//! share them, and other commands use their connection to Kubernetes.

mod before_load;
mod dry_run;
mod kubernetes;
mod options;
mod spec;

pub(super) use kubernetes::{DRY_RUN, Kube, check_no_secret};
pub(super) use options::Options;
pub(super) use spec::{Rows, Spec};

use super::display::brief::{Brief, how_to_undo};
use super::display::watch::{Followed, Viewer, Watch, follow};
use super::exit::BLOCKED;
use super::failure::{Failure, Stop};
use super::output::{Format, note};
use crate::api::{self, ChangeStatus, ClusterPublication, Outcome};
use kube::ResourceExt;
use publication_protocol::types::canonical::Canonical;
use serde_json::{Value, json};
use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// For `after_help`.
pub(super) const EXIT_CODES: &str = "Exit code: 0 Succeeded, 1 Failed or refused, 2 not finished yet, 3 could not tell or interrupted, 4 Blocked.";

/// Digest of what the command asked for. A repeat resumes only an object with the same one.
const REQUEST_ANNOTATION: &str = "clickhouse.dpone.dev/request-digest";
const NAME_PREFIX_MAX: usize = 40;
const CREATE_ATTEMPTS: u32 = 6;
const CREATE_TIMEOUT: Duration = Duration::from_secs(15);

/// Its name and its value.
type Annotation = (&'static str, String);

/// One request for a publication.
pub(super) struct Submission<'a, K = ClusterPublication> {
    kind: PhantomData<K>,
    options: &'a Options,
    kube: Kube,
    name: String,
    /// As it was asked for. The command completes a copy of it.
    pub(super) spec: Spec,
    digest: String,
    begun: Instant,
    /// The rows before and after, if this run loaded the candidate.
    pub(super) counted: OnceLock<ChangeStatus>,
    /// Whether this run changes the columns, so that its rollback needs `--evolve` too.
    pub(super) evolved: OnceLock<bool>,
    /// Set if the operator would block the loaded candidate, so that no publication is created.
    pub(super) blocked: OnceLock<()>,
}

impl<K> Deref for Submission<'_, K> {
    type Target = Kube;

    fn deref(&self) -> &Kube {
        &self.kube
    }
}

impl<'a, K: Followed> Submission<'a, K> {
    /// `options` give the invocation id and the deadline. `more` is whatever else tells two requests apart.
    pub(super) async fn new(options: &'a Options, spec: Spec, more: &[&str]) -> Result<Self, Stop> {
        check_no_secret(&spec.to_json(), "Move that part into a view")?;
        let mut kube = Kube::connect(&options.access, options.namespace.as_ref()).await?;
        kube.catch_signals(None)?;
        Ok(Self::through(kube, options, spec, more))
    }

    /// The same for a command that is connected already.
    pub(super) fn through(kube: Kube, options: &'a Options, mut spec: Spec, more: &[&str]) -> Self {
        spec.invocation_id.clone_from(&options.invocation_id);
        spec.admission_deadline_seconds = options.deadline.map(|deadline| deadline.as_secs());
        let request = Canonical::new("request").text(&spec.to_json().to_string());
        let digest = more.iter().fold(request, |request, text| request.text(text)).digest().to_string();
        let name = options.name.clone().unwrap_or_else(|| name_of(&spec));
        Self {
            kind: PhantomData,
            options,
            kube,
            name,
            spec,
            digest,
            begun: Instant::now(),
            counted: OnceLock::new(),
            evolved: OnceLock::new(),
            blocked: OnceLock::new(),
        }
    }

    /// The object that an earlier run of the same command created.
    pub(super) async fn earlier(&self) -> Result<Option<K>, Stop> {
        let found = self.unless_interrupted(self.existing()).await?;
        if found.is_some() {
            if self.options.dry_run {
                let why =
                    format!("--dry-run: this run has {} already, and would only follow it", self.shown());
                return Err(Stop::Refused(why));
            }
            note(&format!("Resuming {}.", self.shown()));
        }
        Ok(found)
    }

    /// Asks the API server whether it would accept the object. Stores nothing.
    pub(super) async fn rehearse(&self, spec: &Spec) -> Result<(), Stop> {
        match self.post::<K>(&self.manifest(spec), DRY_RUN).await {
            Err(error) if !is_taken(&error) => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Creates the object, or returns the one that another run has just created.
    /// After [`Stop::Refused`] no object has this spec. After [`Stop::Unknown`] one may.
    pub(super) async fn create(&self, spec: &Spec, annotations: &[Annotation]) -> Result<K, Stop> {
        let mut doubt = None;
        for attempt in 0..CREATE_ATTEMPTS {
            tokio::time::sleep(Duration::from_secs(attempt.into())).await;
            let tried = tokio::time::timeout(CREATE_TIMEOUT, self.create_once(spec, annotations)).await;
            match tried.unwrap_or_else(|_| Err(Stop::Unknown("the API server did not respond".to_owned()))) {
                Ok(object) => return Ok(object),
                Err(Stop::Refused(why)) if doubt.is_none() => return Err(Stop::Refused(why)),
                Err(Stop::Refused(why) | Stop::Unknown(why)) => doubt = Some(why),
            }
        }
        let why = doubt.unwrap_or_default();
        Err(Stop::Unknown(format!("cannot tell whether {} was created: {why}", self.shown())))
    }

    /// Shows the object until it has an outcome, and gives the exit code.
    pub(super) async fn follow(&self, object: &K) -> Result<u8, Stop> {
        Ok(self.leave(self.show(object).await?))
    }

    /// Says how to watch an object that stays blocked, and passes on its exit code.
    pub(super) fn leave(&self, code: u8) -> u8 {
        if code == BLOCKED {
            note(&format!(
                "The publication is blocked, and continues when the cause is fixed: {}",
                self.how_to_watch()
            ));
        }
        code
    }

    fn how_to_watch(&self) -> String {
        format!("publication-operator status {} -n {} --watch", self.name, self.namespace())
    }

    /// [`Self::follow`] for a caller that may delete a blocked object.
    pub(super) async fn show(&self, object: &K) -> Result<u8, Stop> {
        let stop = self.interrupted_or_late(self.options.timeout);
        let Options { output, verbose, .. } = *self.options;
        let (is_brief, evolved) = (output == Format::Table && !verbose, self.evolved.get() == Some(&true));
        let mut viewer: Box<dyn Viewer<K>> = match is_brief {
            true => Box::new(Brief::new(object, self.begun, self.counted.get().cloned(), evolved)),
            false => Box::new(Watch::new(output, true)),
        };
        let missing = || Failure::from(format!("{} was deleted", self.shown()));
        let outcome = follow(viewer.as_mut(), (self.api(), object), |_| true, missing, stop).await?;
        match outcome {
            Some(Outcome::Succeeded) if !is_brief => {
                let ended = self.existing().await.ok().flatten();
                ended
                    .and_then(|object| how_to_undo(&object, evolved))
                    .iter()
                    .for_each(|line| note(line.trim_end()));
            }
            Some(_) => {}
            None => note(&format!(
                "The publication has not finished, and continues without this command: {}",
                self.how_to_watch()
            )),
        }
        Ok(self.exit_code(outcome))
    }

    async fn create_once(&self, spec: &Spec, annotations: &[Annotation]) -> Result<K, Stop> {
        let mut manifest = self.manifest(spec);
        for (name, value) in annotations {
            manifest["metadata"]["annotations"][name] = json!(value);
        }
        match self.post(&manifest, "").await {
            Ok(object) => Ok(object),
            Err(error) if is_taken(&error) => self.existing().await?.ok_or_else(|| error.into()),
            Err(error) => Err(error.into()),
        }
    }

    async fn existing(&self) -> Result<Option<K>, Stop> {
        match self.api::<K>().get_opt(&self.name).await? {
            Some(object) if object.annotations().get(REQUEST_ANNOTATION) != Some(&self.digest) => {
                Err(Stop::Refused(format!(
                    "{} exists, and was created with another query or file, or other options. \
                     Repeat the earlier command, use a new --invocation-id or --name, or delete that object",
                    self.shown()
                )))
            }
            found => Ok(found),
        }
    }

    pub(super) fn manifest(&self, spec: &Spec) -> Value {
        json!({
            "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
            "kind": K::kind(&()),
            "metadata": {"name": self.name, "annotations": {REQUEST_ANNOTATION: self.digest}},
            "spec": spec.to_json(),
        })
    }

    fn shown(&self) -> String {
        format!("{} {}/{}", K::kind(&()), self.namespace(), self.name)
    }
}

impl Submission<'_> {
    /// Whether the new rows are live, as they also are after `LATE_WRITES`.
    pub(super) async fn is_published(&self) -> bool {
        let found = self.existing().await.ok().flatten();
        found.and_then(|object| object.status).is_some_and(|status| status.is_published())
    }
}

fn is_taken(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

/// The same for the same invocation id or, without one, the same candidate. Otherwise it is new each time.
fn name_of(spec: &Spec) -> String {
    let identity = match (&spec.invocation_id, &spec.candidate) {
        (Some(id), _) => format!("invocation {}", json!(id)),
        // It follows a publication of the same candidate that was refused.
        (None, Some(candidate)) if spec.discard_writes => format!("discarding {}", json!(candidate)),
        (None, Some(candidate)) => format!("candidate {}", json!(candidate)),
        (None, None) => format!("random {}", rand::random::<u128>()),
    };
    let table = json!([spec.cluster_ref, spec.database, spec.target]).to_string();
    let digest = Canonical::new("name").text(&table).text(&identity).digest().to_string();
    labelled(spec.target.as_deref().unwrap_or_default(), &digest[..16])
}

/// A Kubernetes name: as much of the target's name as fits, and a hash.
pub(super) fn labelled(target: &str, hash: &str) -> String {
    let target = target.to_ascii_lowercase();
    let words: Vec<&str> =
        target.split(|c: char| !c.is_ascii_alphanumeric()).filter(|w| !w.is_empty()).collect();
    let prefix: String = words.join("-").chars().take(NAME_PREFIX_MAX).collect();
    format!("{}-{hash}", prefix.trim_end_matches('-')).trim_start_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(database: &str, target: &str, id: &str) -> String {
        name_of(&Spec {
            database: Some(database.into()),
            target: Some(target.into()),
            invocation_id: Some(id.into()),
            ..Spec::default()
        })
    }

    #[test]
    fn the_name_follows_from_table_and_invocation() {
        assert_eq!(name("shop", "orders", "1"), name("shop", "orders", "1"));
        assert_ne!(name("shop", "orders", "1"), name("shop", "orders", "2"));
        assert_ne!(name("shop", "orders", "1"), name("mart", "orders", "1"));
        assert_ne!(name("shop", "a_b", "1"), name("shop", "a-b", "1"));
        let anonymous = Spec::default();
        assert_ne!(name_of(&anonymous), name_of(&anonymous));
    }

    #[test]
    fn every_table_gets_a_valid_name() {
        for target in ["_Daily `Orders`", "订单", &"a_".repeat(100)] {
            let name = name("shop", target, "1");
            let plain = name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
            assert!(plain && name.len() <= 63 && !name.starts_with('-'), "{name}");
        }
    }
}
