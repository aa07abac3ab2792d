//! What a client knows of the cluster that serves its database, so that it can find and recognize the successor.
//! See "A successor" in `docs/protocol.md`.

use crate::Error;
use crate::proto::Lineage;
use crate::url::Address;

#[derive(Default)]
pub struct KnownCluster {
    /// From the URL or the predecessor, or where this cluster was found.
    pub seeds: Vec<Address>,
    pub standbys: Vec<Address>,
    history: String,
    ancestors: Vec<String>,
    /// False for a client that may have been started at a standby on purpose.
    needs_primary: bool,
}

impl KnownCluster {
    pub fn first(seeds: Vec<Address>) -> Self {
        Self { seeds, ..Self::default() }
    }

    pub fn successor(seeds: Vec<Address>) -> Self {
        Self { seeds, needs_primary: true, ..Self::default() }
    }

    /// A node that lags or has just joined knows less, and erases nothing.
    pub fn learn(&mut self, lineage: &Lineage) {
        if !lineage.ancestors.is_empty() {
            self.ancestors.clone_from(&lineage.ancestors);
        }
        if !lineage.history.is_empty() {
            self.history.clone_from(&lineage.history);
            self.standbys = lineage.standbys.iter().filter_map(|text| address_of(text)).collect();
            self.needs_primary = true;
        }
    }

    pub fn is_succeeded_by(&self, lineage: &Lineage) -> bool {
        is_among(&self.history, &lineage.ancestors)
    }

    /// Why the client must not use a node, whatever its address.
    pub fn objection_to(&self, lineage: &Lineage) -> Option<&'static str> {
        if lineage.is_standby && self.needs_primary {
            return Some("it is a standby");
        }
        is_among(&lineage.history, &self.ancestors).then_some("its cluster has been replaced")
    }
}

/// The addresses with which a retired cluster has ended a connection, if any.
pub fn successor_in(failure: &Error) -> Vec<Address> {
    let list = failure.message().strip_prefix("the cluster has moved to ").unwrap_or_default();
    list.split(',').filter_map(address_of).collect()
}

fn is_among(history: &str, ancestors: &[String]) -> bool {
    !history.is_empty() && ancestors.iter().any(|one| one.starts_with(history))
}

fn address_of(text: &str) -> Option<Address> {
    let (host, port) = text.rsplit_once(':')?;
    Some(Address { host: host.trim_matches(['[', ']']).to_owned(), port: port.parse().ok()? })
}
