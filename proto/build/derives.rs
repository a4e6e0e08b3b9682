//! Keeps `Eq` and `Hash` on the messages and oneofs that contain a `Detail`.
//!
//! prost omits these derives from every type that reaches a repeated message field, and `Detail` has one. The types are
//! therefore generated a second time, with strings in place of details, and take their derives from that code.

use std::ops::Range;
use std::path::Path;

use protox::prost_reflect::prost_types::field_descriptor_proto::Type;
use protox::prost_reflect::prost_types::{DescriptorProto, FileDescriptorSet};

const DETAIL_TYPES: [&str; 3] = [
    ".portcullis.v1.Detail",
    ".portcullis.v1.DetailArgument",
    ".portcullis.v1.DetailValue",
];

/// Generates the messages into the directory `out`, with strings in place of details.
pub(crate) fn generate_without_details(mut descriptors: FileDescriptorSet, out: &Path) -> std::io::Result<()> {
    for file in &mut descriptors.file {
        file.source_code_info = None;
        file.service.clear();
        file.message_type.iter_mut().for_each(replace_details);
    }
    std::fs::create_dir_all(out)?;
    tonic_prost_build::configure().out_dir(out).compile_fds(descriptors)
}

fn replace_details(message: &mut DescriptorProto) {
    message.nested_type.iter_mut().for_each(replace_details);
    for field in &mut message.field {
        if DETAIL_TYPES.contains(&field.type_name()) {
            field.set_type(Type::String);
            field.type_name = None;
        }
    }
}

/// Returns `code` with the derives of `source`, which must declare the same types in the same order.
pub(crate) fn copy_derives(source: &str, code: &str) -> Result<String, &'static str> {
    let (wanted, present) = (prost_derives(source), prost_derives(code));
    if wanted.len() != present.len() {
        return Err("replacing details by strings changed the number of generated types");
    }
    let mut code = code.to_owned();
    for (wanted, present) in wanted.into_iter().zip(present).rev() {
        code.replace_range(present, &source[wanted]);
    }
    Ok(code)
}

fn prost_derives(code: &str) -> Vec<Range<usize>> {
    code.match_indices("#[derive(")
        .filter_map(|(start, _)| Some(start..start + code[start..].find(']')?))
        .filter(|range| code[range.clone()].contains("::prost::"))
        .collect()
}
