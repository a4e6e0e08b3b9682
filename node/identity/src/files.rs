//! Loads keys, certificates and revocation lists from one or more PEM or DER files.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::der::Decode as _;

use crate::revoked::{ListFile, Revocations};
use crate::validity::Validity;

/// Size limit for certificate and key files.
const LONGEST: u64 = 1 << 20;
/// Enough for over a million revocation entries.
const LISTS_LONGEST: u64 = 64 << 20;
/// Detects DER by its SEQUENCE tag followed by a long-form length of one to four bytes. Text never starts this way.
fn is_der(content: &[u8]) -> bool {
    matches!(content, [0x30, 0x81..=0x84, ..])
}

/// Paths to this process's certificate, private key, trusted CAs and revocation lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The leaf certificate followed by any intermediates. May also contain the key and the CA certificates.
    pub certificate: PathBuf,
    /// The private key. Defaults to the `certificate` file.
    pub key: Option<PathBuf>,
    /// The trusted CA certificates. Defaults to the certificates after the leaf in the `certificate` file.
    pub authorities: Option<PathBuf>,
    /// The certificate revocation lists (CRLs).
    pub revoked: Option<PathBuf>,
}

/// An error in reading, validating or writing a TLS file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {why}", path.display())]
pub struct FileError {
    /// The affected file.
    pub path: PathBuf,
    /// A description of the problem and how to fix it.
    pub why: String,
}

impl FileError {
    pub(crate) fn at(path: &Path, why: String) -> Self {
        Self {
            path: path.to_owned(),
            why,
        }
    }
}

/// The parsed contents of the TLS files.
#[derive(Debug)]
pub(crate) struct Material {
    /// The certificate chain, leaf first.
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) authorities: Vec<CertificateDer<'static>>,
    pub(crate) revoked: Arc<Revocations>,
}

/// A snapshot of the files for change detection. `None` marks an unreadable file.
#[derive(PartialEq, Eq)]
pub(crate) struct Fingerprint {
    certificates: Vec<Option<Vec<u8>>>,
    pub(crate) lists: Option<(u64, u64, i64, i64)>,
}

impl Material {
    /// Returns the validity period of the earliest-expiring certificate in the chain.
    pub(crate) fn validity(&self) -> Result<Validity, String> {
        Validity::of(&self.chain[0], self.chain[1..].iter().chain(&self.authorities))
    }
}

impl Files {
    /// Uses a single file for the key, certificate and CAs, as written by `portcullis pki issue`.
    pub fn one(path: impl Into<PathBuf>) -> Self {
        Self {
            certificate: path.into(),
            key: None,
            authorities: None,
            revoked: None,
        }
    }

    /// Takes a snapshot of the key and certificate contents. For the CRL file, which can be large, only metadata is
    /// used.
    pub(crate) fn fingerprint(&self) -> Fingerprint {
        let more = [&self.key, &self.authorities].into_iter().flatten();
        let lists = self.revoked.as_ref().and_then(|path| std::fs::metadata(path).ok());
        Fingerprint {
            certificates: std::iter::once(&self.certificate)
                .chain(more)
                .map(|path| read(path).ok())
                .collect(),
            lists: lists.map(|about| (about.ino(), about.len(), about.ctime(), about.ctime_nsec())),
        }
    }

    /// Loads the files at startup. `saved` holds the CRLs accepted in earlier runs.
    pub(crate) fn material(&self, saved: Option<&Path>) -> Result<Material, FileError> {
        let known = match saved.filter(|_| self.revoked.is_some()) {
            Some(path) => Revocations::load(path).map_err(|why| FileError::at(path, why))?,
            None => Revocations::default(),
        };
        let material = self.material_after(&known)?;
        match self.list_problem(&material.revoked) {
            // A CRL problem is fatal only if there is no accepted CRL to fall back on.
            Some(problem) if material.revoked.issued().is_none() => Err(problem),
            _ => Ok(material),
        }
    }

    pub(crate) fn list_problem(&self, revoked: &Revocations) -> Option<FileError> {
        Some(FileError::at(self.revoked.as_ref()?, revoked.problem.clone()?))
    }

    pub(crate) fn missing_list(&self, revoked: &Revocations) -> Option<FileError> {
        Some(FileError::at(self.revoked.as_ref()?, revoked.missing.clone()?))
    }

    /// Reads the CRL file and returns `previous` updated with its contents.
    pub(crate) fn revocations(
        &self,
        known: &Revocations,
        authorities: &[CertificateDer<'_>],
        chain: &[CertificateDer<'_>],
    ) -> Arc<Revocations> {
        let Some(path) = &self.revoked else {
            return Arc::default();
        };
        let content = read_up_to(path, LISTS_LONGEST).map_err(|error| error.why);
        Arc::new(known.update(
            content.and_then(|content| ListFile::parse(&content)),
            authorities,
            chain,
        ))
    }

    /// Loads the files, starting from the `previous` revocations. A bad CRL is not an error here, so that it cannot
    /// block certificate renewal.
    pub(crate) fn material_after(&self, known: &Revocations) -> Result<Material, FileError> {
        let error = |path: &Path, why: &str| FileError {
            path: path.to_owned(),
            why: why.to_owned(),
        };
        let chain = certificates(&self.certificate)?;
        if chain.is_empty() {
            return Err(error(&self.certificate, "the file contains no PEM or DER certificate"));
        }
        if chain.len() > 1 && signed_by_itself(&chain[0]) {
            let why = "the file starts with the CA certificate; put your own certificate first";
            return Err(error(&self.certificate, why));
        }
        let key_file = self.key.as_ref().unwrap_or(&self.certificate);
        only_for_its_owner(key_file)?;
        let key = PrivateKeyDer::from_pem_slice(&read(key_file)?)
            .map_err(|_| error(key_file, "the file contains no unencrypted PEM private key"))?;
        let authorities = match &self.authorities {
            Some(path) => certificates(path)?,
            None => chain[1..].to_vec(),
        };
        if authorities.is_empty() {
            let path = self.authorities.as_ref().unwrap_or(&self.certificate);
            return Err(error(
                path,
                "the file contains no CA certificate, so no peer would be trusted",
            ));
        }
        let revoked = self.revocations(known, &authorities, &chain);
        Ok(Material {
            chain,
            key,
            authorities,
            revoked,
        })
    }
}

/// Reads a secret, such as a password, from the first line of a file.
///
/// # Errors
/// Fails if the file is unreadable or world-accessible, or if its first line is empty.
pub fn read_secret(path: &Path) -> Result<String, FileError> {
    only_for_its_owner(path)?;
    let read = read(path)?;
    let line = String::from_utf8_lossy(&read)
        .lines()
        .next()
        .unwrap_or_default()
        .trim()
        .to_owned();
    match line.is_empty() {
        false => Ok(line),
        true => Err(FileError {
            path: path.to_owned(),
            why: "the first line is empty".to_owned(),
        }),
    }
}

/// Reads all certificates from a PEM file, or a single certificate from a DER file.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileError> {
    let read = read(path)?;
    if is_der(&read) && x509_cert::Certificate::from_der(&read).is_ok() {
        return Ok(vec![read.into()]);
    }
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read).collect();
    found.map_err(|_| FileError {
        path: path.to_owned(),
        why: "a certificate in the file is corrupt; write the file again".to_owned(),
    })
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    read_up_to(path, LONGEST)
}

fn read_up_to(path: &Path, longest: u64) -> Result<Vec<u8>, FileError> {
    let error = |why: String| FileError {
        path: path.to_owned(),
        why,
    };
    let file = File::open(path).map_err(|failed| error(failed.to_string()))?;
    let mut content = Vec::new();
    let taken = file.take(longest + 1).read_to_end(&mut content);
    match taken.map_err(|failed| error(failed.to_string()))? as u64 > longest {
        true => Err(error(format!(
            "the file exceeds the limit of {} MiB; check the path",
            longest >> 20
        ))),
        false => Ok(unmarked(content)),
    }
}

/// Strips a byte-order mark and converts UTF-16 to ASCII, for PEM files saved by Windows editors.
fn unmarked(content: Vec<u8>) -> Vec<u8> {
    let units = |of: fn([u8; 2]) -> u16| content[2..].chunks_exact(2).map(move |pair| of([pair[0], pair[1]]));
    match content[..] {
        [0xef, 0xbb, 0xbf, ref text @ ..] => text.to_vec(),
        [0xff, 0xfe, ..] => units(u16::from_le_bytes).map(|unit| unit as u8).collect(),
        [0xfe, 0xff, ..] => units(u16::from_be_bytes).map(|unit| unit as u8).collect(),
        _ => content,
    }
}

fn signed_by_itself(certificate: &CertificateDer<'_>) -> bool {
    x509_cert::Certificate::from_der(certificate).is_ok_and(|certificate| {
        let certificate = certificate.tbs_certificate();
        certificate.issuer() == certificate.subject()
    })
}

/// Fails if the file is accessible to all users of the machine. Group access is allowed.
pub(crate) fn only_for_its_owner(path: &Path) -> Result<(), FileError> {
    let error = |why: String| FileError {
        path: path.to_owned(),
        why,
    };
    let about = std::fs::metadata(path).map_err(|failed| error(failed.to_string()))?;
    match about.permissions().mode() & 0o007 {
        0 => Ok(()),
        _ => Err(error(format!(
            "the key is readable by all users of this machine; run `chmod o= {}`",
            path.display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authority::{Authority, write_secret};

    #[test]
    fn files_are_taken_as_editors_save_them_and_refused_with_what_is_wrong() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::found(&folder.path().join("pki"), "north").unwrap();
        let issued = authority.issue(&"node/1".parse().unwrap(), &[], std::time::Duration::from_secs(60));
        let path = folder.path().join("node-1.pem");
        write_secret(&path, &issued.unwrap().pem).unwrap();
        let material = |path: &Path| Files::one(path).material(None).map(|_| ()).map_err(|error| error.why);
        assert_eq!(material(&path), Ok(()));
        let only = |mode| std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
        only(0o640);
        assert_eq!(material(&path), Ok(()));
        only(0o644);
        assert!(material(&path).unwrap_err().contains("chmod o="));
        only(0o600);
        let text = std::fs::read_to_string(&path).unwrap();
        let written = |content: &[u8]| {
            std::fs::write(&path, content).unwrap();
            material(&path)
        };
        let wide = |of: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(of).collect::<Vec<_>>();
        for mark in [
            [&[0xef, 0xbb, 0xbf], text.replace('\n', "\r\n").as_bytes()].concat(),
            [&[0xff, 0xfe], &wide(u16::to_le_bytes)[..]].concat(),
            [&[0xfe, 0xff], &wide(u16::to_be_bytes)[..]].concat(),
        ] {
            assert_eq!(written(&mark), Ok(()));
        }
        let turned = [authority.certificate(), &text].concat();
        assert!(
            written(turned.as_bytes())
                .unwrap_err()
                .contains("put your own certificate first")
        );
        std::fs::write(folder.path().join("revoked.pem"), "garbage").unwrap();
        written(text.as_bytes()).unwrap();
        let files = Files {
            revoked: Some(folder.path().join("revoked.pem")),
            ..Files::one(&path)
        };
        let refused = files.material(None).map(|_| ()).unwrap_err();
        assert!(refused.why.contains("no PEM or DER revocation list"), "{refused}");
        assert!(material(Path::new("/dev/zero")).unwrap_err().contains("limit of 1 MiB"));
    }
}
