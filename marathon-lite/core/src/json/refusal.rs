//! Why a request's body is refused, in Marathon's words.

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// It is no JSON at all: 400.
    Malformed(String),
    /// There is no body where one is needed: 400.
    Empty,
    /// Something is missing or of the wrong type: 422.
    Shape(Vec<Detail>),
    /// Every part can be read, but the whole is against a rule: 422.
    Invalid(Vec<Detail>),
    /// The same, and at least one of the mistakes is a field that the server does not know: 422.
    UnknownField(Vec<Detail>),
}

/// The mistakes at one place.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Detail {
    /// Where, such as `/container/volumes(0)/mode`.
    pub path: String,
    pub errors: Vec<String>,
    /// The allowed values, if the field takes only certain words. Marathon does not list them.
    pub allowed: Vec<String>,
}

impl Refusal {
    /// The refusal of one place.
    #[must_use]
    pub fn invalid(path: impl Into<String>, error: impl Into<String>) -> Self {
        Self::Invalid(vec![Detail { path: path.into(), errors: vec![error.into()], allowed: Vec::new() }])
    }

    #[must_use]
    pub const fn status(&self) -> u16 {
        match self {
            Self::Malformed(_) | Self::Empty => 400,
            Self::Shape(_) | Self::Invalid(_) | Self::UnknownField(_) => 422,
        }
    }

    /// What is wrong where; nothing for a body that is no JSON.
    #[must_use]
    pub fn details(&self) -> &[Detail] {
        match self {
            Self::Malformed(_) | Self::Empty => &[],
            Self::Shape(details) | Self::Invalid(details) | Self::UnknownField(details) => details,
        }
    }
}

/// One line for people: `/cpus: must be at least 0.001; /id: must not be empty`.
impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Malformed(error) => return write!(f, "Invalid JSON: {error}"),
            Self::Empty => return f.write_str("the body is empty; send JSON"),
            Self::Shape(_) | Self::Invalid(_) | Self::UnknownField(_) => {}
        }
        for (index, detail) in self.details().iter().enumerate() {
            let separator = if index == 0 { "" } else { "; " };
            write!(f, "{separator}{}: {}", detail.path, detail.errors.join(", "))?;
            if !detail.allowed.is_empty() {
                write!(f, " (allowed: {})", detail.allowed.join(", "))?;
            }
        }
        Ok(())
    }
}

impl std::error::Error for Refusal {}
