//! Whether the administrator may create the users, and which password each user gets.

use super::Stop;
use super::object::{Home, Object};
use super::server::Server;
use crate::cli::init::setup::Setup;
use crate::cli::init::{Account, render};
use crate::cli::installer::Installer;
use crate::cli::password::random_text;
use crate::cli::request_grants::role;
use base64::Engine as _;
use k8s_openapi::api::core::v1::Secret;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::server_error::{ACCESS_DENIED, AUTHENTICATION_FAILED};
use serde_json::json;

/// The kinds of user directory that SQL can write to.
const WRITABLE: &str =
    "SELECT name FROM system.user_directories WHERE type IN ('local_directory', 'replicated', 'memory')";

/// ClickHouse checks a `GRANT … TO NONE` like any other, and changes nothing.
pub(super) async fn check_administrator(
    server: &Server,
    setup: &Setup<'_>,
    installer: Installer,
) -> Result<(), Stop> {
    let mut lacking = Vec::new();
    for rights in needed_rights(setup) {
        if server.refusal(&format!("GRANT {rights} TO NONE"), &[ACCESS_DENIED]).await?.is_some() {
            lacking.push(rights);
        }
    }
    if let Some((first, others)) = lacking.split_first() {
        let more = if others.is_empty() { "" } else { " and further rights" };
        return Err(Stop::Refused(format!(
            "the user {} may not grant {first}{more}, which this command needs. {}",
            setup.args.connection.user(),
            installer.grant_option()
        )));
    }
    if server.run(WRITABLE).await?.is_empty() {
        let why =
            "the server cannot store users that SQL creates. Add a local_directory to its user_directories.";
        return Err(Stop::Refused(why.to_owned()));
    }
    Ok(())
}

/// Each is like `SELECT ON system.*`.
fn needed_rights(setup: &Setup<'_>) -> Vec<String> {
    let role = setup.args.sql_requests.as_deref().map(role);
    let mut rights = vec!["CREATE USER ON *.*".to_owned()];
    rights.extend(role.iter().map(|_| "CREATE ROLE ON *.*".to_owned()));
    rights
        .extend(setup.new_databases.iter().map(|name| format!("CREATE DATABASE ON {}.*", identifier(name))));
    rights.extend(setup.new_workloads.first().map(|_| "CREATE RESOURCE ON *.*".to_owned()));
    let grants = render::all_grants(setup);
    for grantee in setup.args.accounts().iter().map(|account| account.user).chain(role.as_deref()) {
        let to = format!(" TO {}", identifier(grantee));
        let granted = grants.iter().filter_map(|grant| grant.sql.strip_prefix("GRANT ")?.strip_suffix(&to));
        rights.extend(granted.map(str::to_owned));
    }
    rights
}

/// The account's Secret and password. A user that exists gets grants only if its Secret has its password.
pub(super) async fn login(
    home: &Home,
    setup: &Setup<'_>,
    account: &Account<'_>,
    servers: &[Server],
) -> Result<(Object, String), Stop> {
    let Account { user, secret: name, option, .. } = account;
    let generated = random_text();
    let secret =
        home.object::<Secret>(name, json!({"stringData": {"username": user, "password": generated}})).await?;
    let password = if secret.is_new() { generated } else { stored_password(&secret, account)? };
    let is_writable =
        format!("SELECT storage IN ({WRITABLE}) FROM system.users WHERE name = {}", literal(user));
    for server in servers {
        let why = match server.run(&is_writable).await?.as_str() {
            "" => continue,
            "0" => format!(
                "but SQL cannot change its grants. Name a new user with {option}, or leave out --apply and add the printed grants to its configuration."
            ),
            _ if secret.is_new() => format!(
                "but there is no {secret}, and init never changes a password. If these servers are registered already, pass that PublicationCluster with --name and -n. Otherwise name a new user with {option}, or store this one's password:\n\n{}",
                render::create_secret(setup, account)
            ),
            _ => match server.as_user(user, &password).refusal("SELECT 1", &[AUTHENTICATION_FAILED]).await? {
                None => continue,
                Some(_) => format!(
                    "but cannot log in from here with the password in the {secret}. Make them agree, because init changes neither."
                ),
            },
        };
        return Err(Stop::Refused(format!("the user {user} exists on {}, {why}", server.address)));
    }
    Ok((secret, password))
}

fn stored_password(secret: &Object, account: &Account<'_>) -> Result<String, Stop> {
    let text = |key: &str| {
        let encoded = secret.fields()["data"][key].as_str().unwrap_or_default();
        let bytes = base64::engine::general_purpose::STANDARD.decode(encoded).unwrap_or_default();
        let text =
            String::from_utf8(bytes).ok().filter(|it| !it.is_empty() && !it.contains(char::is_control));
        text.ok_or_else(|| {
            Stop::Refused(format!("the {secret} needs the key {key}, with text and no line break."))
        })
    };
    if text("username")? != account.user {
        return Err(Stop::Refused(format!(
            "the {secret} is for another user than {}. Name that user with {}, or choose another Secret.",
            account.user, account.option
        )));
    }
    text("password")
}
