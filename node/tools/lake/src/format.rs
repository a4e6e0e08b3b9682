//! Encodes and decodes rows as Parquet files. The encoding is deterministic.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::Compression;
use parquet::data_type::{BoolType, ByteArray, ByteArrayType, DataType, Int64Type};
use parquet::errors::{ParquetError, Result};
use parquet::file::properties::WriterProperties;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::record::Field;
use parquet::schema::parser::parse_message_type;

use crate::table::{Kind, Row, Table, Value};

pub(crate) fn write(table: &Table, rows: &[Row]) -> Result<Vec<u8>> {
    let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
    let schema = parse_message_type(&schema(table))?;
    let mut file = SerializedFileWriter::new(Vec::new(), Arc::new(schema), Arc::new(properties))?;
    if !rows.is_empty() {
        let mut group = file.next_row_group()?;
        for (index, (name, kind)) in table.columns.iter().enumerate() {
            let missing = || ParquetError::General(format!("the schema lacks {name}"));
            let mut column = group.next_column()?.ok_or_else(missing)?;
            let cells = rows.iter().map(|row| &row[index]);
            match kind {
                Kind::Bool => write_column::<BoolType>(&mut column, cells, |value| match value {
                    Value::Bool(value) => Some(*value),
                    _ => None,
                }),
                Kind::Int | Kind::Time | Kind::Ints => {
                    write_column::<Int64Type>(&mut column, cells, |value| match value {
                        Value::Int(value) => Some(*value),
                        _ => None,
                    })
                }
                Kind::Text | Kind::Texts => {
                    write_column::<ByteArrayType>(&mut column, cells, |value| value.text().map(ByteArray::from))
                }
            }?;
            column.close()?;
        }
        group.close()?;
    }
    file.into_inner()
}

fn schema(table: &Table) -> String {
    let list =
        |name, element| format!("optional group {name} (LIST) {{ repeated group list {{ required {element}; }} }}");
    let columns = table.columns.iter().map(|(name, kind)| match kind {
        Kind::Bool => format!("optional boolean {name};"),
        Kind::Int => format!("optional int64 {name};"),
        Kind::Time => format!("optional int64 {name} (TIMESTAMP(MILLIS,true));"),
        Kind::Text => format!("optional binary {name} (STRING);"),
        Kind::Ints => list(name, "int64 element"),
        Kind::Texts => list(name, "binary element (STRING)"),
    });
    format!("message {} {{ {} }}", table.name, columns.collect::<Vec<_>>().join(" "))
}

fn write_column<'a, T: DataType>(
    column: &mut SerializedColumnWriter<'_>,
    cells: impl Iterator<Item = &'a Value>,
    convert: impl Fn(&Value) -> Option<T::T>,
) -> Result<()> {
    let convert = |value| convert(value).ok_or_else(|| ParquetError::General(format!("{value:?} has the wrong type")));
    let mut values = Vec::new();
    // Definition levels: 0 for null, 1 for a scalar or an empty list, 2 for a list element. Repetition level 1
    // continues a list.
    let mut levels: Vec<(i16, i16)> = Vec::new();
    for cell in cells {
        match cell {
            Value::Null => levels.push((0, 0)),
            Value::List(items) if items.is_empty() => levels.push((1, 0)),
            Value::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    values.push(convert(item)?);
                    levels.push((2, i16::from(index > 0)));
                }
            }
            value => {
                values.push(convert(value)?);
                levels.push((1, 0));
            }
        }
    }
    let (definition, repetition): (Vec<_>, Vec<_>) = levels.into_iter().unzip();
    let written = column
        .typed::<T>()
        .write_batch(&values, Some(&definition), Some(&repetition));
    written.map(drop)
}

pub(crate) fn read(table: &Table, content: Bytes) -> Result<Vec<Row>> {
    let file = SerializedFileReader::new(content)?;
    let expected = parse_message_type(&schema(table))?;
    if file.metadata().file_metadata().schema().get_fields() != expected.get_fields() {
        return Err(ParquetError::General("its columns do not match the schema".to_owned()));
    }
    let rows = file.get_row_iter(None)?;
    rows.map(|row| Ok(row?.get_column_iter().map(|(_, field)| field_to_value(field)).collect()))
        .collect()
}

fn field_to_value(field: &Field) -> Value {
    match field {
        Field::Bool(value) => Value::Bool(*value),
        Field::Long(value) | Field::TimestampMillis(value) => Value::Int(*value),
        Field::Str(text) => Value::Text(text.clone()),
        Field::ListInternal(list) => Value::List(list.elements().iter().map(field_to_value).collect()),
        _ => Value::Null,
    }
}
