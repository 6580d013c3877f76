//! The example of `docs/frameworks/rust.md`.

use proffer_framework::{Context, Framework, Offer, Scheduler, TaskStatus, task};

struct Hello;

impl Scheduler for Hello {
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        let hello = task("hello").command(["echo", "hello"]).cpus(0.1).mem(32).build();
        let hello = hello.expect("the id and the amounts are valid");
        match offers.iter().find(|offer| offer.resources.contains(&hello.resources)) {
            Some(offer) => {
                context.launch(offer, [hello]);
                context.suppress();
            }
            None => {
                for offer in &offers {
                    context.decline(offer);
                }
            }
        }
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
    Framework::builder("hello").run(&mut Hello).await
}
