//! Programs for version 0.2 keep working. This is the example of its manual, so never change it.

use proffer_framework::{Context, Framework, Offer, Scheduler, TaskStatus, task};

struct Hello;

impl Scheduler for Hello {
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        let hello = task("hello").command(["echo", "hello"]).cpus(0.1).mem(32).build();
        context.launch(&offers[0], [hello.expect("the id and the amounts are valid")]);
        context.suppress();
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        println!("{}: {}", status.task, status.state);
        if status.state.is_terminal() {
            context.teardown();
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), proffer_framework::Error> {
    Framework::builder("hello").master("127.0.0.1:5050").run(&mut Hello).await
}

#[tokio::test]
async fn it_runs_its_task_and_tears_down() {
    // Its own `main` has a fixed port, so it is only compiled.
    let _: fn() -> Result<(), proffer_framework::Error> = main;
    let master = crate::Master::start().await;
    let serving = tokio::spawn(master.clone().offer_in_batches(1, 1));
    Framework::builder("hello").master(&master.address).run(&mut Hello).await.unwrap();
    serving.await.unwrap();
    assert_eq!(master.counts().accepted_tasks, 1);
}
