//! The calls of a custom executor.

use crate::Result;
use proffer_framework::{
    TaskState,
    executor::{self, Context, Environment, Executor, Reporter, TaskLaunch},
};

pub async fn run(own: &mut impl Executor) -> Result {
    let _: Environment = Environment::read()?;
    Ok(executor::run(own).await?)
}

pub fn launch(context: &mut Context<'_>, launch: &TaskLaunch) {
    let status = executor::report(&launch.task.id, TaskState::Running, "");
    context.update(status.clone());
    context.send_message(Vec::new());
    context.stop();
    let reporter: Reporter = context.reporter();
    tokio::spawn(async move {
        reporter.update(status).await;
        reporter.send_message(reporter.environment().executor.to_string().into_bytes()).await;
        reporter.stop().await;
    });
}
