//! Encodes model inputs as tensors, and decodes and validates output tensors. `docs/reference/protocols.md` specifies
//! the format.

use bytes::Bytes;
use portcullis_detectors::algorithm::{Cause, Failure, Image, Input, Model, Output, REGIONS_MAX, Region};
use portcullis_domain::evidence::Score;
use portcullis_domain::reading::TRANSMISSION_FULL;

use crate::protocol::{ModelInferRequest, ModelInferResponse, TensorMetadata};

/// Column, row, width, height and score.
const VALUES_PER_REGION: usize = 5;

/// An input tensor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tensor {
    /// The name of the model input.
    pub name: &'static str,
    /// `UINT16`, `FP32` or `BYTES`.
    pub datatype: &'static str,
    /// The size of each dimension.
    pub shape: Vec<usize>,
    /// Row-major and little-endian.
    pub data: Bytes,
}

/// Returns all tensors for `input`, the main tensor first.
pub fn tensors(input: &Input) -> Vec<Tensor> {
    match input {
        Input::Image(image) => image_tensors(image),
        Input::Readings(readings) => vec![bytes_tensor("readings", readings)],
    }
}

fn image_tensors(image: &Image) -> Vec<Tensor> {
    let (energies, containers) = (image.energies_kev.len(), image.containers.len());
    let pixels = Tensor {
        name: "image",
        datatype: "UINT16",
        shape: vec![1, energies, image.rows, image.columns],
        data: image.pixels.iter().flat_map(|pixel| pixel.to_le_bytes()).collect(),
    };
    // Some servers reject an empty tensor, so an image without containers gets one all-zero bounding box.
    let placeholder = [[0; 4]];
    let boxes = if containers == 0 {
        &placeholder[..]
    } else {
        &image.containers
    };
    let float = |value: &u32| *value as f32;
    vec![
        pixels,
        float_tensor(
            "pixel_mm",
            vec![1, 2],
            image.pitch_um.iter().map(|um| float(um) / 1000.0),
        ),
        float_tensor("energies_kev", vec![1, energies], image.energies_kev.iter().map(float)),
        float_tensor("containers", vec![1, boxes.len(), 4], boxes.iter().flatten().map(float)),
    ]
}

fn float_tensor(name: &'static str, shape: Vec<usize>, values: impl Iterator<Item = f32>) -> Tensor {
    Tensor {
        name,
        datatype: "FP32",
        shape,
        data: values.flat_map(f32::to_le_bytes).collect(),
    }
}

fn bytes_tensor(name: &'static str, values: &[Vec<u8>]) -> Tensor {
    let shape = vec![1, values.len()];
    let mut data = Vec::new();
    for value in values {
        data.extend((value.len() as u32).to_le_bytes());
        data.extend(value);
    }
    Tensor {
        name,
        datatype: "BYTES",
        shape,
        data: data.into(),
    }
}

/// Builds a request with the input tensors that the model declares, or with all tensors if it declares none.
pub(crate) fn build_request(
    model: &Model,
    declared: &[TensorMetadata],
    input: &Input,
) -> Result<ModelInferRequest, Failure> {
    let mut inputs = tensors(input);
    if !declared.is_empty() {
        let main_input_name = inputs[0].name;
        if declared.iter().all(|spec| spec.name != main_input_name) {
            let names = Vec::from_iter(declared.iter().map(|spec| spec.name.as_str())).join(", ");
            let detail = format!("the model has no input `{main_input_name}`; it declares {names}");
            return Err(Cause::BadInput.with_detail(detail));
        }
        let chosen = declared.iter().map(|spec| match_declared_input(spec, &inputs, input));
        inputs = chosen.collect::<Result<_, _>>()?;
    }
    let metadata = |tensor: &Tensor| TensorMetadata {
        name: tensor.name.to_owned(),
        datatype: tensor.datatype.to_owned(),
        shape: tensor.shape.iter().map(|size| *size as i64).collect(),
    };
    Ok(ModelInferRequest {
        model_name: model.name.clone(),
        model_version: model.version.clone(),
        inputs: inputs.iter().map(metadata).collect(),
        raw_input_contents: inputs.into_iter().map(|tensor| tensor.data).collect(),
    })
}

fn match_declared_input(expected: &TensorMetadata, available: &[Tensor], input: &Input) -> Result<Tensor, Failure> {
    let TensorMetadata { name, datatype, shape } = expected;
    let Some(tensor) = available.iter().find(|tensor| tensor.name == name) else {
        let names = Vec::from_iter(available.iter().map(|tensor| tensor.name)).join(", ");
        return Err(Cause::BadInput.with_detail(format!("the model declares input `{name}`; available are {names}")));
    };
    let tensor = match input {
        Input::Image(image) if name == "image" && datatype == "FP32" => {
            let transmission = |pixel: &u16| f32::from(*pixel) / f32::from(TRANSMISSION_FULL);
            float_tensor("image", tensor.shape.clone(), image.pixels.iter().map(transmission))
        }
        _ => tensor.clone(),
    };
    // A negative dimension in the declaration accepts any size.
    let fits = |(expected, size): (&i64, &usize)| *expected < 0 || *expected == *size as i64;
    let shape_fits = shape.len() == tensor.shape.len() && shape.iter().zip(&tensor.shape).all(fits);
    if tensor.datatype != datatype || !shape_fits {
        return Err(Cause::BadInput.with_detail(format!(
            "the model declares `{name}` as {datatype} {shape:?}, but it is {} {:?}",
            tensor.datatype, tensor.shape
        )));
    }
    Ok(tensor)
}

/// Decodes and validates a response. Regions are read only for image inputs, and are clipped to the image.
pub(crate) fn decode_output(model: &Model, response: &ModelInferResponse, input: &Input) -> Result<Output, Failure> {
    // A response without a version is handled by `version::check_confirmed`.
    let (name, version) = (&response.model_name, &response.model_version);
    if *name != model.name || (!version.is_empty() && *version != model.version) {
        return Err(Cause::WrongModel.with_detail(format!("the response is from model `{name}`, version `{version}`")));
    }
    let bad_output = |reason: String| Cause::BadOutput.with_detail(reason);
    let score = match output_values(response, "score").map_err(bad_output)?.as_deref() {
        Some([score]) => *score,
        Some(values) => return Err(bad_output(format!("`score` has {} values; expected 1", values.len()))),
        None => return Err(bad_output("the response has no output `score`".to_owned())),
    };
    Score::from_f64(score).map_err(|_| bad_output(format!("`score` is {score:e}; the limit is 1e9")))?;
    let mut regions = Vec::new();
    if let Input::Image(image) = input {
        let values = output_values(response, "regions")
            .map_err(bad_output)?
            .unwrap_or_default();
        for row in values.as_chunks().0 {
            regions.extend(parse_region(row, image).map_err(bad_output)?);
        }
        regions.sort_by(|a, b| b.score.total_cmp(&a.score));
        regions.truncate(REGIONS_MAX);
    }
    Ok(Output { score, regions })
}

/// Decodes the output tensor `name` and checks that its values are finite. Returns `None` if the response has no such
/// output.
fn output_values(response: &ModelInferResponse, name: &str) -> Result<Option<Vec<f64>>, String> {
    let mut named = response
        .outputs
        .iter()
        .enumerate()
        .filter(|(_, item)| item.name == name);
    let Some((index, tensor)) = named.next() else {
        return Ok(None);
    };
    if named.next().is_some() {
        return Err(format!("the response has `{name}` twice"));
    }
    let (raw, typed) = (response.raw_output_contents.get(index), tensor.contents.as_ref());
    let (values, trailing_bytes): (Vec<f64>, &[u8]) = match (tensor.datatype.as_str(), raw, typed) {
        ("FP32", Some(raw), _) => {
            let (values, trailing_bytes) = raw.as_chunks();
            (
                values.iter().map(|item| f32::from_le_bytes(*item).into()).collect(),
                trailing_bytes,
            )
        }
        ("FP64", Some(raw), _) => {
            let (values, trailing_bytes) = raw.as_chunks();
            (
                values.iter().map(|item| f64::from_le_bytes(*item)).collect(),
                trailing_bytes,
            )
        }
        ("FP32", None, Some(typed)) => (typed.fp32_contents.iter().map(|item| f64::from(*item)).collect(), &[]),
        ("FP64", None, Some(typed)) => (typed.fp64_contents.clone(), &[]),
        ("FP32" | "FP64", None, None) => (Vec::new(), &[]),
        (other, ..) => return Err(format!("`{name}` is {other}; expected FP32 or FP64")),
    };
    let shape = &tensor.shape;
    let size = shape
        .iter()
        .try_fold(1_usize, |size, next| size.checked_mul(usize::try_from(*next).ok()?));
    if size != Some(values.len()) || !trailing_bytes.is_empty() {
        return Err(format!("the data of `{name}` does not match its shape {shape:?}"));
    }
    if name == "regions" && !values.is_empty() && shape.last() != Some(&(VALUES_PER_REGION as i64)) {
        return Err(format!(
            "`regions` has shape {shape:?}; expected [N, {VALUES_PER_REGION}]"
        ));
    }
    match values.iter().find(|value| !value.is_finite()) {
        Some(value) => Err(format!("`{name}` contains {value}")),
        None => Ok(Some(values)),
    }
}

/// Clips a region to the image. Returns `None` for a region with zero area, which models use to pad a fixed-size
/// output.
fn parse_region(
    &[column, row, width, height, score]: &[f64; VALUES_PER_REGION],
    image: &Image,
) -> Result<Option<Region>, String> {
    if width == 0.0 || height == 0.0 {
        return Ok(None);
    }
    let clip = |first: f64, size: f64, limit: usize| {
        let (first, end) = (first.floor().max(0.0), (first + size).ceil().min(limit as f64));
        (size > 0.0 && first < end).then_some((first as u32, (end - first) as u32))
    };
    match (clip(column, width, image.columns), clip(row, height, image.rows)) {
        (Some((column, width)), Some((row, height))) => Ok(Some(Region {
            bounds: [column, row, width, height],
            score,
        })),
        _ => Err(format!(
            "the region at {column:e}, {row:e} of size {width:e} x {height:e} is outside the image of {} x {} pixels",
            image.columns, image.rows
        )),
    }
}
