//! Revocation lists as OpenSSL and the built-in CA make them.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use portcullis_test_support::Missing;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::authority::{Authority, replace};
use crate::{Files, Identity, Visitor};

/// `list FILE CA NUMBER EXTENSIONS CERTIFICATE...` revokes the certificates. The number `-` makes a list of version 1.
const FUNCTIONS: &str = r#"
key='ec -pkeyopt ec_paramgen_curve:P-256'
root() { openssl req -x509 -newkey $key -nodes -keyout $1.key -subj /CN=$2 -out $1 $3; }
issue() {
    echo "basicConstraints=CA:$3" > extensions
    openssl req -new -newkey $key -nodes -keyout $1.key -subj /CN=${4:-$1} |
        openssl x509 -req -CA $2 -CAkey $2.key -extfile extensions -out $1
}
list() {
    to=$1 ca="openssl ca -config config -cert $2 -keyfile $2.key"
    : > index; echo $3 > number
    printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=default\n' > config
    [ $3 = - ] || printf "crlnumber=number\ncrl_extensions=e\n[e]\n$4\n" >> config
    shift 4
    for one; do $ca -revoke $one; done
    $ca -gencrl -crldays 7 $options -out $to
}
delta=2.5.29.27=critical,ASN1:INTEGER
root ca ca; issue ana ca false; issue ben ca false
"#;

struct Pki {
    folder: tempfile::TempDir,
    trusted: Vec<&'static str>,
    state: Revocations,
}

impl Pki {
    fn new(script: &str) -> Option<Self> {
        if Command::new("openssl").arg("version").output().is_err() {
            Missing::Program("openssl").skip("not installed");
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let ran = Command::new("sh")
            .args(["-ec", &format!("{FUNCTIONS}{script}")])
            .current_dir(&folder)
            .output()
            .unwrap();
        assert!(ran.status.success(), "{ran:?}");
        Some(Self {
            folder,
            trusted: vec!["ca"],
            state: Revocations::default(),
        })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Restarts with these files joined, and checks which of ana and ben are revoked and what is reported.
    #[track_caller]
    fn install(&mut self, files: &str, revoked: &str, problem: Option<&str>) {
        let certificate = |name: &str| CertificateDer::from_pem_file(self.path(name)).unwrap();
        let content: Vec<u8> = files
            .split(' ')
            .flat_map(|name| std::fs::read(self.path(name)).unwrap())
            .collect();
        let trusted: Vec<_> = self.trusted.iter().map(|name| certificate(name)).collect();
        self.state.save(&self.path("saved")).unwrap();
        let state = Revocations::load(&self.path("saved"))
            .unwrap()
            .update(ListFile::parse(&content), &trusted, &[]);
        let found: Vec<_> = ["ana", "ben"]
            .into_iter()
            .filter(|name| state.any([&certificate(name)]))
            .collect();
        assert_eq!(found.join(" "), revoked, "{files}: {:?}", state.problem);
        match (state.problem.as_deref().or(state.missing.as_deref()), problem) {
            (Some(found), Some(wanted)) => assert!(found.contains(wanted), "{files}: {found}"),
            (found, wanted) => assert_eq!(found, wanted, "{files}"),
        }
        self.state = state;
    }
}

#[test]
fn only_a_newer_list_of_the_same_ca_readmits_a_certificate() {
    let script = "root other other; root twin ca; issue leaf ca false ca
        list current ca 0100 '' ana; list older ca FF ''; list newer ca 0101 ''; list restored ca 01 '' ben
        list foreign other 0200 ''; list forged twin 0200 '' ben; list by-leaf leaf 0200 '' ben
        list delta ca 0101 $delta:256; list odd ca 0200 1.2.3.4=critical,ASN1:NULL
        list partial ca 0200 issuingDistributionPoint=critical,onlyCA:TRUE
        list indirect ca 0200 issuingDistributionPoint=critical,indirectCRL:TRUE";
    let Some(mut pki) = Pki::new(script) else { return };
    pki.install("current", "ana", None);
    for (files, problem) in [
        (
            "older",
            "number 256 of \"CN=ca\" stays in force, because the file has an older one",
        ),
        ("foreign other", "not from a trusted CA"),
        ("forged twin", "no valid signature"),
        ("by-leaf leaf", "no valid signature"),
        ("delta", "missing from the file"),
        ("partial", "missing from the file"),
        ("odd", "unknown critical extension"),
        ("indirect", "indirect"),
        ("ana", "no PEM or DER revocation list"),
    ] {
        pki.install(files, "ana", Some(problem));
    }
    pki.install("restored", "ana ben", Some("older"));
    pki.install("newer older partial", "", None);
}

#[test]
fn every_trusted_ca_without_a_list_is_reported() {
    let script = "root other other; root twin ca; issue middle ca true; issue ben other false
        list first ca 01 '' ana; list second other 01 '' ben; list third twin 01 ''; list lower middle 01 ''";
    let Some(mut pki) = Pki::new(script) else { return };
    pki.trusted = vec!["ca", "other", "twin"];
    pki.install("first", "ana", Some("nor of \"CN=other\""));
    pki.install("first second", "ana ben", Some("no list of the trusted CA \"CN=ca\""));
    pki.install(
        "first second third middle",
        "ana ben",
        Some("no list of the trusted CA \"CN=middle\""),
    );
    pki.install("first second third middle lower", "ana ben", None);
}

#[test]
fn a_node_starts_without_the_list_of_its_second_ca_and_reports_it() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [authority, _] = folders
        .each_ref()
        .map(|folder| Authority::found(folder.path(), "north").unwrap());
    let both = |file| {
        folders
            .each_ref()
            .map(|folder| std::fs::read_to_string(folder.path().join(file)).unwrap())
            .concat()
    };
    let [own, trusted, list] = ["own", "trusted", "revoked.pem"].map(|name| folders[0].path().join(name));
    let issued = authority.issue(&"node/1".parse().unwrap(), &[], Duration::from_secs(600));
    replace(&own, &issued.unwrap().pem).unwrap();
    replace(&trusted, &both("authority.pem")).unwrap();
    let files = Files {
        authorities: Some(trusted),
        revoked: Some(list.clone()),
        ..Files::one(&own)
    };
    let node = Identity::read(files, Vec::new()).unwrap();
    assert!(node.list_problem().unwrap().why.contains("no list of the trusted CA"));
    replace(&list, &both("revoked.pem")).unwrap();
    node.reread().unwrap();
    assert!(node.list_problem().is_none());
}

#[test]
fn a_delta_list_extends_its_complete_list_until_the_next_one() {
    let script =
        "list base ca 01 '' ana; list delta ca 02 $delta:1 ben; list next ca 03 '' ben; list far ca 04 $delta:3";
    let Some(mut pki) = Pki::new(script) else { return };
    pki.install("delta", "ben", Some("lacks the complete list"));
    assert_eq!(pki.state.issued(), None);
    pki.install("delta base", "ana ben", None);
    pki.install("base", "ana ben", Some("delta list number 2"));
    pki.install("base far", "ana ben", Some("lacks the complete list"));
    pki.install("next", "ben", None);
}

#[test]
fn lists_without_numbers_are_ordered_by_date_and_then_by_entries() {
    let script = "options='-crl_lastupdate 20200101000000Z'; list old ca - ''
        options='-crl_lastupdate 20200102000000Z'; list one ca - '' ana; list two ca - '' ana ben";
    let Some(mut pki) = Pki::new(script) else { return };
    pki.install("one", "ana", None);
    pki.install("old", "ana", Some("older"));
    pki.install("two", "ana ben", None);
    pki.install("one", "ana ben", Some("older"));
}

#[test]
fn intermediate_and_renewed_cas_sign_with_any_supported_key() {
    let script =
        "list first ca 09 '' ana; root limited limited '-addext keyUsage=keyCertSign'; list unfit limited 01 ''
        key=ed25519; root renewed ca; list second renewed 01 ''
        key=rsa:2048; issue middle ca true; key=ed25519; issue ben middle false; list lower middle 01 '' ben
        options='-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:32'; list pss middle 02 '' ben";
    let Some(mut pki) = Pki::new(script) else { return };
    pki.install("first lower", "ana ben", Some("intermediate CA's certificate"));
    pki.install("first lower middle", "ana ben", None);
    pki.install("first", "ana ben", Some("missing from the file"));
    pki.trusted = vec!["ca", "renewed", "limited"];
    pki.install("second pss", "ana ben", None);
    pki.install("second pss unfit", "ana ben", Some("cRLSign"));
    pki.trusted = vec!["renewed"];
    pki.install("second", "", None);
}

#[test]
fn certificates_and_lists_are_reloaded_independently_and_a_start_needs_a_good_list() {
    let folder = tempfile::tempdir().unwrap();
    let [own, list, saved] = ["own", "revoked.pem", "saved"].map(|name| folder.path().join(name));
    let authority = Authority::found(folder.path(), "north").unwrap();
    let name = "node/1".parse().unwrap();
    let renew = || {
        replace(
            &own,
            &authority.issue(&name, &[], Duration::from_secs(600)).unwrap().pem,
        )
        .unwrap()
    };
    let files = Files {
        revoked: Some(list.clone()),
        ..Files::one(&own)
    };
    let older = std::fs::read_to_string(&list).unwrap();
    renew();
    let node = Identity::read(files.clone(), Vec::new()).unwrap();

    replace(&own, "broken").unwrap();
    authority.revoke(&name).unwrap();
    assert!(node.reread().is_err() && node.is_invalid());
    std::fs::remove_file(&list).unwrap();
    renew();
    assert!(node.reread().unwrap() && !node.is_invalid() && node.list_problem().is_some());

    let start = || Identity::read_with_saved_lists(files.clone(), Vec::new(), Some(&saved));
    assert_eq!(start().unwrap_err().path, list);
    node.save_lists(&saved).unwrap();
    replace(&list, &older).unwrap();
    assert!(start().unwrap().list_problem().unwrap().why.contains("older"));
    assert!(
        Visitor::presenting_with_saved_lists(&files, Some(&saved))
            .unwrap_err()
            .why
            .contains("older")
    );
    replace(&saved, "").unwrap();
    assert_eq!(start().unwrap_err().path, saved);
}

#[test]
fn a_damaged_list_is_reported_and_readmits_nobody() {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::found(folder.path(), "north").unwrap();
    let name = "person/ana".parse().unwrap();
    let issued = authority.issue(&name, &[], Duration::from_secs(60)).unwrap();
    let chain: Vec<_> = CertificateDer::pem_slice_iter(issued.pem.as_bytes())
        .map(Result::unwrap)
        .collect();
    let list = CertificateRevocationListDer::from_pem_file(authority.revoke(&name).unwrap().1).unwrap();
    let known = Revocations::default().update(ListFile::parse(&list), &chain[1..], &[]);
    assert_eq!(known.problem, None);
    let mut random = rand::rngs::StdRng::seed_from_u64(5);
    for round in 0..20_000 {
        let mut damaged = list.to_vec();
        for _ in 0..random.random_range(1..4) {
            damaged[random.random_range(0..list.len())] = random.random();
        }
        let file = ListFile::parse(&damaged);
        // Verifying takes much longer than parsing.
        if round % 50 == 0 && damaged != list.to_vec() {
            let next = known.update(file, &chain[1..], &[]);
            assert!(next.problem.is_some() && next.any([&chain[0]]), "round {round}");
        }
    }
    assert!((0..list.len()).all(|cut| ListFile::parse(&list[..cut]).is_err()));
}
