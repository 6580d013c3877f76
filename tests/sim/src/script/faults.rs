//! Script commands that break and repair things.

use super::{CommandError, Runner, words::Words};
use crate::{
    faults::Fault,
    kernel::{
        hosts::Host,
        interference::{Interference, MessageFault, NAMES},
    },
    masters::MasterState,
    zookeeper::Loss,
};
use proto_types::ClusterId;

impl Runner {
    /// Carries out what something is done to. Says whether the verb is one of these.
    pub(super) fn act(&mut self, verb: &str, words: &mut Words<'_>) -> Result<bool, CommandError> {
        match verb {
            "crash" => self.crash(words)?,
            "start" => self.start(words)?,
            "takeover" => {
                let framework = self.framework(words.word("a framework")?)?;
                // Somebody starts it, whatever its schedulers thought.
                self.world.framework_mut(framework).over = false;
                self.world.on_scheduler_takes_over(framework);
            }
            "reboot" => {
                let agent = self.agent(words.word("an agent")?)?;
                self.world.reboot_agent(agent);
            }
            "resize" => {
                let agent = self.agent(words.word("an agent")?)?;
                self.world.agent_mut(agent).info.resources = words.value("resources")?;
            }
            "rename" => {
                let agent = self.agent(words.word("an agent")?)?;
                self.world.agent_mut(agent).info.hostname = words.word("a hostname")?.to_owned();
            }
            "backup" | "restore" => {
                let framework = self.framework(words.word("a framework")?)?;
                if verb == "backup" { self.world.back_up(framework) } else { self.world.restore(framework) }
            }
            "stop" => {
                if !words.skip("users") {
                    return Err(CommandError::Missing("\"users\""));
                }
                self.world.faults_over = true;
            }
            "cut" | "heal" => self.cut_or_heal(verb == "cut", words)?,
            "stall" => self.stall(words)?,
            "update" => {
                let framework = self.framework(words.word("a framework")?)?;
                self.world.update_schedulers(framework);
            }
            "depose" => {
                let blind = words.duration()?;
                self.world.depose(Some(blind));
            }
            "fail" => {
                if !words.skip("log") {
                    return Err(CommandError::Missing("\"log\""));
                }
                let leader = self.world.coordination.leader.ok_or(CommandError::Impossible("nobody leads"))?;
                self.world.inject_fault(Fault::LogFailure(leader));
            }
            "replace" => {
                words.skip("session");
                let master = self.master(words.word("a master")?)?;
                self.world.inject_fault(Fault::SessionReplaced(master));
            }
            "wipe" => {
                words.skip("zookeeper");
                self.world.wipe_zookeeper();
            }
            "mount" => self.mount(words.value("cluster")?)?,
            "disk" => {
                let delay = words.duration()?;
                self.world.settings.disk = (delay, delay);
            }
            "clock" => {
                let master = self.master(words.word("a master")?)?;
                let seconds: i64 = words.value("number of seconds")?;
                self.world.master_mut(master).skew_ms = seconds * 1000;
            }
            "turn" => {
                let agent = self.agent(words.word("an agent")?)?;
                words.skip("to");
                let master = self.master(words.word("a master")?)?;
                self.world.turn_to(agent, master);
            }
            "lose" | "double" | "delay" => self.single_out(verb, words)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn crash(&mut self, words: &mut Words<'_>) -> Result<(), CommandError> {
        if words.skip("zookeeper") {
            let loss = match words.word("minority, leader or whole")? {
                "minority" => Loss::Minority,
                "leader" => Loss::Leader,
                "whole" => Loss::Whole,
                other => return Err(CommandError::Value { what: "part of ZooKeeper", text: other.to_owned() }),
            };
            self.world.lose_ensemble(loss);
            return Ok(());
        }
        if words.skip("executors") {
            let agent = self.agent(words.word("an agent")?)?;
            self.world.inject_fault(Fault::ExecutorCrash(agent));
            return Ok(());
        }
        match self.host(words.word("a process")?)? {
            Host::Master(index) => self.world.crash_master(index),
            Host::Agent(index) => self.world.crash_agent(index, true),
            Host::Scheduler(index) => self.world.crash_scheduler(index),
            Host::ZooKeeper => self.world.lose_ensemble(Loss::Whole),
        }
        Ok(())
    }

    fn stall(&mut self, words: &mut Words<'_>) -> Result<(), CommandError> {
        let host = self.host(words.word("a process")?)?;
        let length = words.duration()?;
        match host {
            Host::Master(index) => self.world.stall(index, length),
            Host::Scheduler(index) => self.world.stall_scheduler(index, length),
            Host::Agent(_) | Host::ZooKeeper => {
                return Err(CommandError::Impossible("only masters and schedulers stall"));
            }
        }
        Ok(())
    }

    fn start(&mut self, words: &mut Words<'_>) -> Result<(), CommandError> {
        match self.host(words.word("a process")?)? {
            Host::Master(index) => self.world.on_master_starts(index, self.world.master(index).life),
            Host::Agent(index) => self.world.on_agent_starts(index, self.world.agent(index).life),
            Host::Scheduler(index) => self.world.on_scheduler_starts(index, self.world.scheduler(index).life),
            Host::ZooKeeper => self.world.restore_ensemble(),
        }
        Ok(())
    }

    fn cut_or_heal(&mut self, cut: bool, words: &mut Words<'_>) -> Result<(), CommandError> {
        if !cut && words.skip("all") {
            for (one, another) in self.world.kernel.network.cuts() {
                self.world.heal_between(one, another);
            }
            return Ok(());
        }
        let host = self.host(words.word("a host")?)?;
        let other = words.word("a host").ok().map(|name| self.host(name)).transpose()?;
        match (cut, other) {
            (true, None) => self.world.cut(host),
            (true, Some(other)) => self.world.cut_between(host, other),
            (false, None) => self.world.heal(host),
            (false, Some(other)) => self.world.heal_between(host, other),
        }
        Ok(())
    }

    fn mount(&mut self, cluster: ClusterId) -> Result<(), CommandError> {
        if self.world.coordination.ensemble.is_some() {
            return Err(CommandError::Impossible("only a single master keeps its log in a directory"));
        }
        if self.world.masters.iter().any(|master| !matches!(master.state, MasterState::Down)) {
            return Err(CommandError::Impossible("masters find another storage only when they start"));
        }
        self.world.coordination.mount(cluster);
        Ok(())
    }

    fn single_out(&mut self, verb: &str, words: &mut Words<'_>) -> Result<(), CommandError> {
        let message = words.word("a message")?.to_owned();
        if !NAMES.contains(&message.as_str()) {
            return Err(CommandError::Value { what: "message", text: message });
        }
        words.skip("to");
        let to = self.host(words.word("a host")?)?;
        let times = words.option_value("times")?.unwrap_or(1);
        let message_fault = match verb {
            "lose" => MessageFault::Lose,
            "double" => MessageFault::Double,
            _ if words.skip("by") => MessageFault::Delay(words.duration()?),
            _ => return Err(CommandError::Missing("\"by\" and a duration")),
        };
        self.world.kernel.interferences.push(Interference { message, to, message_fault, times });
        Ok(())
    }
}
