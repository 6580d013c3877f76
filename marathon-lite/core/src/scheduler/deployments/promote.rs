//! Lets canaries go on that wait for a person.

use crate::{
    app::PathId,
    deployment::{Deployment, DeploymentId},
    scheduler::{Answer, Marathon, Refused},
};

impl Marathon {
    /// Ends the current canary step of each app in the deployment that waits for its promotion.
    pub(crate) fn promote(&mut self, id: &DeploymentId) -> Result<Answer, Refused> {
        let missing = || Refused::NotFound(format!("DeploymentPlan {id} does not exist"));
        let mut deployment = Deployment::clone(self.view.deployments.get(id).ok_or_else(missing)?);
        let open = deployment.progress.all_open().map(|(app, _)| app);
        let waiting: Vec<PathId> = open.filter(|app| deployment.awaits_promotion(app)).cloned().collect();
        if waiting.is_empty() {
            return Err(Refused::Conflict(format!(
                "deployment {id} has no healthy canary that waits for promotion; `proffer deployment show {id}` shows its progress"
            )));
        }
        for app in waiting {
            deployment.promote(&app, self.wall());
            self.dirty.insert(app);
        }
        self.put_step(deployment);
        Ok(Answer::Done)
    }
}
