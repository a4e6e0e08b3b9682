//! Tests which certificates count after a member has left with the CA's key.

use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use tempfile::TempDir;

use super::*;
use crate::authority::Authority;

const DAY: Duration = Duration::from_secs(24 * 3600);

struct Office {
    folder: TempDir,
    authority: Authority,
    /// A copy of the CA whose lists reach nobody.
    stolen: (TempDir, Authority),
}

impl Office {
    fn new() -> Self {
        let (folder, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let authority = Authority::init(folder.path(), "port").unwrap();
        for file in ["authority.pem", "authority.key"] {
            std::fs::copy(folder.path().join(file), copy.path().join(file)).unwrap();
        }
        let stolen = Authority::open(copy.path()).unwrap();
        Self {
            folder,
            authority,
            stolen: (copy, stolen),
        }
    }

    fn held(&self, name: &str, member: u64, present: &str) -> String {
        let issued = self
            .authority
            .issue_to_member(&name.parse().unwrap(), &[], DAY, member, present);
        issued.unwrap().pem
    }

    fn forged(&self, name: &str) -> String {
        self.stolen.1.issue(&name.parse().unwrap(), &[], DAY).unwrap().pem
    }

    /// Nodes 1 to 3 are known.
    fn register(&self, departed: &[u64]) -> Register {
        let membership = Membership {
            is_closed: !departed.is_empty(),
            known: [1, 2, 3].into(),
            departed: departed.iter().copied().collect(),
            restored_at: None,
        };
        let lists = self.authority.lists().unwrap();
        Register::new(self.authority.certificate().as_bytes(), lists, membership)
    }
}

fn standing(register: &Register, pem: &str) -> Standing {
    let chain = Vec::from_iter(CertificateDer::pem_slice_iter(pem.as_bytes()).map(Result::unwrap));
    register.standing(&chain, crate::names::name_of(&chain[0], &[]).ok().as_ref())
}

#[test]
fn a_removal_ends_what_the_member_held_or_can_issue_and_nothing_else() {
    let office = Office::new();
    let [lost, kept] = [1, 2].map(|member| office.held("system/root", member, ""));
    let terminal = office.authority.issue(&"system/tos".parse().unwrap(), &[], DAY);
    let (terminal, node) = (terminal.unwrap().pem, office.held("node/2", 2, ""));
    let forged = ["system/root", "system/tos", "node/2", "person/new"].map(|name| office.forged(name));
    let (open, closed) = (office.register(&[]), office.register(&[1]));
    for pem in forged.iter().chain([&lost]) {
        assert_eq!(standing(&open, pem), Standing::Accepted);
        assert_eq!(standing(&closed, pem), Standing::Unlisted);
    }
    for pem in [&kept, &terminal, &node] {
        assert_eq!(standing(&closed, pem), Standing::Accepted);
    }
    assert_eq!(standing(&closed, &office.forged("node/9")), Standing::Stranger);

    office.authority.revoke_held_by(&[1].into()).unwrap();
    assert_eq!(standing(&office.register(&[]), &lost), Standing::Revoked);
    assert_eq!(standing(&office.register(&[]), &kept), Standing::Accepted);
}

#[test]
fn a_renewal_counts_before_others_know_of_it_unless_its_key_was_revoked() {
    let office = Office::new();
    let first = office.held("system/root", 2, "");
    let before = office.register(&[1]);
    let renewed = office.held("system/root", 2, &first);
    assert_eq!(standing(&before, &renewed), Standing::Accepted);

    office.authority.revoke(&"system/root".parse().unwrap()).unwrap();
    let replaced = office.held("system/root", 2, &renewed);
    assert_eq!(standing(&before, &replaced), Standing::Unlisted);
    assert_eq!(standing(&office.register(&[1]), &replaced), Standing::Accepted);
}

#[test]
fn a_machine_that_rejoins_keeps_its_keys_and_a_former_clusters_node_is_a_stranger() {
    let office = Office::new();
    let root = office.held("system/root", 1, "");
    let (former_node, rejoined) = (office.held("node/7", 7, ""), office.held("system/root", 3, &root));
    office.authority.revoke_held_by(&[1].into()).unwrap();
    let register = office.register(&[1, 7]);
    assert_eq!(
        [&root, &rejoined].map(|pem| standing(&register, pem)),
        [Standing::Accepted; 2]
    );
    assert_eq!(standing(&register, &former_node), Standing::Stranger);
}

#[test]
fn a_restore_ends_a_member_that_joined_after_the_backup_but_not_one_that_joins_later() {
    let office = Office::new();
    let [own, later] = [1, 4].map(|member| office.held("system/root", member, ""));
    let node = office.held("node/4", 4, "");
    let restored = |at| {
        let membership = Membership {
            is_closed: true,
            known: [1].into(),
            restored_at: Some(at),
            ..Membership::default()
        };
        let lists = office.authority.lists().unwrap();
        let register = Register::new(office.authority.certificate().as_bytes(), lists, membership);
        [&own, &later, &node].map(|pem| standing(&register, pem))
    };
    assert_eq!(
        restored(SystemTime::now() + DAY),
        [Standing::Accepted, Standing::Unlisted, Standing::Stranger]
    );
    assert_eq!(restored(SystemTime::now() - DAY), [Standing::Accepted; 3]);
}

#[test]
fn certificates_of_0_7_0_count_by_their_serial_except_those_of_the_members_services() {
    let office = Office::new();
    let issue = |name: &str| office.authority.issue(&name.parse().unwrap(), &[], DAY).unwrap().pem;
    let [terminal, lost_root, own_root] = ["system/tos", "system/root", "system/root"].map(issue);
    let list = office.folder.path().join("issued.tsv");
    let without_key = |line: &str| format!("{}\n", Vec::from_iter(line.split('\t').take(5)).join("\t"));
    let lines = String::from_iter(std::fs::read_to_string(&list).unwrap().lines().map(without_key));
    std::fs::write(list, lines).unwrap();
    assert!(!office.authority.is_held_by(&own_root, 2).unwrap());
    assert!(
        office
            .authority
            .is_held_by(&office.held("system/root", 2, &own_root), 2)
            .unwrap()
    );

    let register = office.register(&[1]);
    assert_eq!(
        [&terminal, &own_root].map(|pem| standing(&register, pem)),
        [Standing::Accepted; 2]
    );
    for pem in [lost_root, office.forged("system/tos")] {
        assert_eq!(standing(&register, &pem), Standing::Unlisted);
    }
}

#[test]
fn an_intermediate_ca_does_not_get_around_the_list_and_other_cas_are_not_judged() {
    let (office, other) = (Office::new(), Office::new());
    let register = office.register(&[1]);
    let foreign = format!("{}{}", other.forged("system/tos"), office.authority.certificate());
    assert_eq!(standing(&register, &foreign), Standing::Accepted);

    let key = std::fs::read_to_string(office.stolen.0.path().join("authority.key")).unwrap();
    let mut root = CertificateParams::default();
    root.distinguished_name = rcgen::DistinguishedName::new();
    let subject = register.authority.as_ref().unwrap().to_string();
    (root.distinguished_name).push(rcgen::DnType::CommonName, subject.trim_start_matches("CN="));
    let mut intermediate = CertificateParams::default();
    intermediate.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = Issuer::new(root, KeyPair::from_pem(&key).unwrap());
    let intermediate = intermediate.signed_by(&KeyPair::generate().unwrap(), &issuer).unwrap();
    let chain = format!("{}{}", other.forged("system/root"), intermediate.pem());
    assert_eq!(standing(&register, &chain), Standing::Unlisted);
}
