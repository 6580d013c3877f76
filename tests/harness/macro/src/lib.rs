//! The attribute `#[harness::test]`.

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Marks a test that starts servers or has requirements. The crate `harness` describes how such a test runs.
///
/// The function may be `async`, and returns `()` or `anyhow::Result<()>`. Its runtime has one thread, unless the
/// attribute is `#[harness::test(multi_thread)]`. Other attributes of tests, such as `should_panic`, have no effect.
#[proc_macro_attribute]
pub fn test(argument: TokenStream, function: TokenStream) -> TokenStream {
    let words: Vec<String> = function.clone().into_iter().filter_map(identifier).collect();
    let name = words.iter().skip_while(|word| *word != "fn").nth(1).expect("a test must be a function");
    let is_async = words.iter().any(|word| word == "async");
    let body = match (is_async, argument.to_string().as_str()) {
        (false, "") => format!("blocking({name})"),
        (true, "") => format!("current_thread({name}())"),
        (true, "multi_thread") => format!("multi_thread({name}())"),
        _ => panic!("the only argument is `multi_thread`, for an async function"),
    };
    let run = format!("::harness::supervise(module_path!(), {name:?}, || ::harness::body::{body})");
    let block = Group::new(Delimiter::Brace, [function, code(&run)].into_iter().collect());
    [code(&format!("#[test] fn {name}()")), TokenTree::Group(block).into()].into_iter().collect()
}

fn identifier(token: TokenTree) -> Option<String> {
    match token {
        TokenTree::Ident(word) => Some(word.to_string()),
        // A `macro_rules` macro may wrap a name in an invisible group.
        TokenTree::Group(group) if group.delimiter() == Delimiter::None => Some(group.stream().to_string()),
        _ => None,
    }
}

fn code(text: &str) -> TokenStream {
    text.parse().expect("valid Rust")
}
