//! Embeds the files of every folder in `texts/`, so that neither a language nor a catalogue is listed in the code.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=texts");
    let mut names = Vec::new();
    for folder in fs::read_dir("texts")? {
        let folder = folder?;
        if !folder.path().is_dir() {
            continue;
        }
        for file in fs::read_dir(folder.path())? {
            let name = format!("{}/{}", folder.file_name().display(), file?.file_name().display());
            if (name.ends_with(".ftl") || name.ends_with(".po")) && !name.contains("/.") {
                names.push(name);
            }
        }
    }
    names.sort();
    let entry = |name: &String| {
        format!("({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/texts/\", {name:?}))),\n")
    };
    let table = format!("&[\n{}]\n", String::from_iter(names.iter().map(entry)));
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("texts.rs"), table)?)
}
