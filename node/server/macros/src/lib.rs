//! The [`macro@grpc_service`] attribute, which generates plain write handlers and shortens the compile time of the
//! node's gRPC services.

use proc_macro::TokenStream;
use quote::{format_ident, quote};
use syn::parse::Nothing;
use syn::punctuated::Punctuated;
use syn::{
    Error, FieldValue, FnArg, ImplItem, ItemImpl, Member, ReturnType, Signature, Token, Type, parse_macro_input,
    parse_quote,
};

/// Replaces `#[tonic::async_trait]` on the implementation of a generated gRPC service.
///
/// `async_trait` adds lifetime bounds to every method. Under such bounds the compiler does not reuse its proofs that a
/// type is `Send` or `Sync`, so it walks the ledger's types again for each method. This attribute moves each body to a
/// private trait and boxes its future there, where no bounds apply. A call still allocates once.
///
/// A method's attributes move with its body, so `#[cfg]` on a method is not supported.
///
/// A method that only decodes a command, writes it and replies with `applied` needs no body. List it inside the `impl`,
/// by its protobuf name and its decoder:
///
/// ```text
/// writes! {
///     ShelveAlarm: decode_shelve_alarm,
/// }
/// ```
#[proc_macro_attribute]
pub fn grpc_service(arguments: TokenStream, item: TokenStream) -> TokenStream {
    parse_macro_input!(arguments as Nothing);
    expand(parse_macro_input!(item as ItemImpl)).unwrap_or_else(|error| error.into_compile_error().into())
}

fn expand(mut service: ItemImpl) -> syn::Result<TokenStream> {
    let (Some((service_trait, _)), None) = (&service.trait_, service.generics.lt_token) else {
        let message = "expected `impl Service for Type` without generics; use `#[tonic::async_trait]` instead";
        return Err(Error::new_spanned(service.impl_token, message));
    };
    let mut items = Vec::new();
    for item in std::mem::take(&mut service.items) {
        match item {
            ImplItem::Macro(list) if list.mac.path.is_ident("writes") => {
                let rows = list
                    .mac
                    .parse_body_with(Punctuated::<FieldValue, Token![,]>::parse_terminated)?;
                items.extend(rows.iter().map(write_handler).collect::<syn::Result<Vec<_>>>()?);
            }
            other => items.push(other),
        }
    }
    service.items = items;
    let (mut declarations, mut definitions) = (Vec::new(), Vec::new());
    for item in &mut service.items {
        let ImplItem::Fn(method) = item else { continue };
        let (request, response) = request_and_response(&method.sig)?;
        let name = &method.sig.ident;
        let (handler_name, boxed_name) = (format_ident!("{name}_handler"), format_ident!("{name}_boxed"));
        let future = quote!(dyn ::std::future::Future<Output = #response> + Send);
        let boxed = quote!(fn #boxed_name(&self, request: #request) -> ::std::pin::Pin<Box<#future + '_>>);
        let mut handler = method.clone();
        handler.sig.ident = handler_name.clone();
        declarations.push(quote! {
            async fn #handler_name(&self, request: #request) -> #response;
            #boxed;
        });
        definitions.push(quote! {
            #handler
            #boxed { Box::pin(GrpcHandlers::#handler_name(self, request)) }
        });
        // This is the signature that `async_trait` gives the method in the generated trait.
        *method = parse_quote! {
            fn #name<'service, 'future>(&'service self, request: #request) -> ::std::pin::Pin<Box<#future + 'future>>
            where
                'service: 'future,
                Self: 'future,
            {
                GrpcHandlers::#boxed_name(self, request)
            }
        };
    }
    let service_type = &service.self_ty;
    let expanded = quote! {
        const _: () = {
            // The supertrait lets handlers name the service's stream types through `Self`.
            trait GrpcHandlers: #service_trait { #(#declarations)* }
            impl GrpcHandlers for #service_type { #(#definitions)* }
            #service
        };
    };
    Ok(expanded.into())
}

/// Expands a row of `writes!`.
fn write_handler(row: &FieldValue) -> syn::Result<ImplItem> {
    let (Member::Named(method), Some(_), decode) = (&row.member, row.colon_token, &row.expr) else {
        return Err(Error::new_spanned(row, "expected `MethodName: decode_function`"));
    };
    let mut name = String::new();
    for letter in method.to_string().chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_lowercase());
    }
    let name = format_ident!("{name}", span = method.span());
    let (request, response) = (format_ident!("{}Request", method), format_ident!("{}Response", method));
    Ok(parse_quote! {
        async fn #name(
            &self,
            request: ::tonic::Request<::portcullis_proto::v1::#request>,
        ) -> Result<::tonic::Response<::portcullis_proto::v1::#response>, ::tonic::Status> {
            let (_, applied) = self.core.write_request(request, #decode).await?;
            Ok(::tonic::Response::new(::portcullis_proto::v1::#response { applied: Some(applied) }))
        }
    })
}

fn request_and_response(signature: &Signature) -> syn::Result<(&Type, &Type)> {
    let inputs = Vec::from_iter(&signature.inputs);
    match (signature.asyncness, inputs.as_slice(), &signature.output) {
        (Some(_), [FnArg::Receiver(_), FnArg::Typed(request)], ReturnType::Type(_, response)) => {
            Ok((&request.ty, response))
        }
        _ => Err(Error::new_spanned(
            signature,
            "expected `async fn name(&self, request: Request<_>) -> Result<_, Status>`",
        )),
    }
}
