//! Through which proxy the API server is asked, as kubectl has it. kube 5.0 compares `NO_PROXY` with the proxy's own address.

use http::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use kube::config::Kubeconfig;
use std::env;

/// The `proxy-url` of the context's cluster; else `HTTPS_PROXY`, unless `NO_PROXY` names the server.
pub(super) fn of(kubeconfig: &Kubeconfig, context: Option<&str>, server: &Uri) -> Option<Uri> {
    let variable = |names: [&str; 2]| {
        names.iter().find_map(|name| env::var(name).ok().filter(|value| !value.is_empty()))
    };
    let own = own(kubeconfig, context);
    chosen(own, variable(["HTTPS_PROXY", "https_proxy"]), variable(["NO_PROXY", "no_proxy"]), server)
}

fn own(kubeconfig: &Kubeconfig, context: Option<&str>) -> Option<String> {
    let name = context.or(kubeconfig.current_context.as_deref())?;
    let context = kubeconfig.contexts.iter().find(|c| c.name == name)?.context.as_ref()?;
    let cluster = kubeconfig.clusters.iter().find(|c| c.name == context.cluster)?.cluster.as_ref()?;
    cluster.proxy_url.clone().filter(|url| !url.is_empty())
}

fn chosen(own: Option<String>, all: Option<String>, none: Option<String>, server: &Uri) -> Option<Uri> {
    if let Some(own) = own {
        return own.parse().ok();
    }
    let all = all?;
    let url = if all.contains("://") { all } else { format!("http://{all}") };
    let matcher = Matcher::builder().https(url.clone()).no(none.unwrap_or_default()).build_lossy();
    matcher.intercept(server)?;
    url.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_that_of_the_kubeconfig_or_of_the_environment() {
        let server = Uri::from_static("https://10.1.2.3:6443");
        let chosen = |own: &str, all: &str, none: &str| {
            let stated = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
            chosen(stated(own), stated(all), stated(none), &server).map(|url| url.to_string())
        };
        let (own, all) = ("socks5://127.0.0.1:1080", "http://10.1.9.9:3128");
        assert_eq!(chosen("", "", ""), None);
        assert_eq!(chosen(own, all, "127.0.0.1,10.0.0.0/8").as_deref(), Some("socks5://127.0.0.1:1080/"));
        assert_eq!(chosen("", all, "").as_deref(), Some("http://10.1.9.9:3128/"));
        assert_eq!(chosen("", "proxy:3128", "shop.example").as_deref(), Some("http://proxy:3128/"));
        assert_eq!(chosen("", all, "10.1.2.3"), None);
        assert_eq!(
            chosen("", all, "10.1.9.9").as_deref(),
            Some("http://10.1.9.9:3128/"),
            "the proxy's own address"
        );
    }
}
