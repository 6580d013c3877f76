//! Real clusters.

mod bad_input;
mod batch_api;
mod clients;
mod containers;
mod counts;
mod custom_executor;
mod discovery;
mod fetching;
mod full_disk;
mod gangs;
mod gpus;
mod insecure;
mod metering;
mod operating;
mod primes;
mod recovery;
mod reported_output;
mod reserving;
mod successors;
mod tasks;
mod twins;
mod work_queue;
