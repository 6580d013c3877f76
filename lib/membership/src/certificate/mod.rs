//! A role's certificate: enrolment, renewal, its files, and certificates that the operator provides.

pub(crate) mod authorities;
pub(crate) mod enrol_and_renew;
pub(crate) mod hosts;
pub(crate) mod operator;
