//! Replaces the bodies that tonic generates for unary methods with calls into `src/unary.rs`.
//!
//! The patterns contain all of the replaced code, so that any change to it in a tonic update fails the build.

/// A textual replacement. `@name@` stands for an identifier or a path.
struct Rewrite {
    name: &'static str,
    /// The exact text with which a match begins.
    prefix: &'static str,
    /// The rest of a match. Whitespace and commas are ignored, because they depend on line lengths.
    pattern: &'static str,
    replacement: &'static str,
}

const CLIENT: Rewrite = Rewrite {
    name: "CLIENT",
    prefix: "tonic::Response<",
    pattern: r#"@response@>, tonic::Status> {
        self.inner.ready().await.map_err(|e| {
            tonic::Status::unknown(format!("Service was not ready: {}", e.into()))
        })?;
        let codec = tonic_prost::ProstCodec::default();
        let path = http::uri::PathAndQuery::from_static("@path@");
        let mut req = request.into_request();
        req.extensions_mut().insert(GrpcMethod::new("@service@", "@method@"));
        self.inner.unary(req, path, codec).await
    }"#,
    // The box keeps the futures of all callers small.
    replacement: r#"tonic::Response<@response@>, tonic::Status> {
        let response = Box::pin(crate::unary::call(
            &mut self.inner,
            "@path@",
            GrpcMethod::new("@service@", "@method@"),
            crate::unary::ErasedCodec::decoding::<@response@>(),
            request.into_request().map(crate::unary::Outgoing::new),
        ));
        Ok(response.await?.map(crate::unary::Incoming::downcast))
    }"#,
};

const SERVER: Rewrite = Rewrite {
    name: "SERVER",
    prefix: "#[allow(non_camel_case_types)]",
    pattern: "struct @adapter@<T: @service@>(pub Arc<T>);
        impl<T: @service@> tonic::server::UnaryService<@request@> for @adapter@<T> {
            type Response = @response@;
            type Future = BoxFuture<tonic::Response<Self::Response>, tonic::Status>;
            fn call(&mut self, request: tonic::Request<@request@>) -> Self::Future {
                let inner = Arc::clone(&self.0);
                let fut = async move { <T as @service@>::@method@(&inner, request).await };
                Box::pin(fut)
            }
        }
        let accept_compression_encodings = self.accept_compression_encodings;
        let send_compression_encodings = self.send_compression_encodings;
        let max_decoding_message_size = self.max_decoding_message_size;
        let max_encoding_message_size = self.max_encoding_message_size;
        let inner = self.inner.clone();
        let fut = async move {
            let method = @adapter@(inner);
            let codec = tonic_prost::ProstCodec::default();
            let mut grpc = tonic::server::Grpc::new(codec)
                .apply_compression_config(accept_compression_encodings, send_compression_encodings)
                .apply_max_message_size_config(max_decoding_message_size, max_encoding_message_size);
            let res = grpc.unary(method, req).await;
            Ok(res)
        };
        Box::pin(fut)",
    replacement: "crate::unary::serve(
        crate::unary::Handler::new(self.inner.clone(), |service, request| <T as @service@>::@method@(service, request)),
        crate::unary::ServerSettings {
            accept_encodings: self.accept_compression_encodings,
            send_encodings: self.send_compression_encodings,
            max_request_bytes: self.max_decoding_message_size,
            max_response_bytes: self.max_encoding_message_size,
        },
        req,
    )",
};

/// Rewrites the generated `code` of a package. Fails unless clients and servers each have `method_count` matches.
pub(crate) fn erase_unary_methods(code: &str, method_count: usize) -> Result<String, String> {
    SERVER.replace_all(&CLIENT.replace_all(code, method_count)?, method_count)
}

impl Rewrite {
    fn replace_all(&self, mut code: &str, expected_count: usize) -> Result<String, String> {
        let (mut output, mut count) = (String::new(), 0);
        while let Some((before, after)) = code.split_once(self.prefix) {
            let matched = self.match_start(after);
            count += usize::from(matched.is_some());
            let (text, rest) = matched.unwrap_or((self.prefix.to_owned(), after));
            output.extend([before, &text]);
            code = rest;
        }
        if count != expected_count {
            return Err(format!(
                "tonic's generated code has changed: {} in proto/build/erase_unary.rs matches {count} of \
                 {expected_count} unary methods; update its pattern, and make the same change in proto/src/unary.rs",
                self.name
            ));
        }
        Ok(output + code)
    }

    /// If `code` starts with the pattern, returns the replacement and the code after the match.
    fn match_start<'a>(&self, mut code: &'a str) -> Option<(String, &'a str)> {
        let is_ignored = |c: char| c.is_whitespace() || c == ',';
        let mut replacement = self.replacement.to_owned();
        let mut parts = self.pattern.split('@');
        while let Some(literal) = parts.next() {
            for expected in literal.chars().filter(|&c| !is_ignored(c)) {
                code = code.trim_start_matches(is_ignored).strip_prefix(expected)?;
            }
            if let Some(placeholder) = parts.next() {
                code = code.trim_start();
                let (value, rest) = code.split_at(code.find(|c: char| !c.is_alphanumeric() && !"_:./#".contains(c))?);
                replacement = replacement.replace(&format!("@{placeholder}@"), value);
                code = rest;
            }
        }
        Some((replacement, code))
    }
}
