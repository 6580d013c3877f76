//! Makes a machine the first control machine of a new cluster, or a further one. Each step can be repeated.

use crate::{
    Cluster, Error, Options, State,
    address::{any_address, is_of_interface},
    ensemble, reset,
    roles::Role,
    state::random_word,
    zookeeper,
};
use access::{Kind, token::Token};
use control_machines::{Machines, PORTS};
use coordination::{Address, IdFile, Masters};
use proffer_client::own_address::is_here;
use proffer_server::membership_record::MembershipRecord;
use proto_types::server::FRAMEWORK_ROLES;
use std::net::{IpAddr, SocketAddr};

/// A machine that can start its roles.
#[derive(Debug)]
pub struct Prepared {
    pub state: State,
    /// Whether it was no control machine before.
    pub is_new: bool,
}

/// Fails if a start would begin a new cluster on a machine that belongs to one.
pub fn check_has_data(options: &Options) -> Result<(), Error> {
    // With a token the machine joins again, and `--paused` prepares the restore of a backup.
    let Some(config) = options.config.as_deref().filter(|_| options.join.is_none() && !options.paused) else {
        return Ok(());
    };
    let directory = &options.dir;
    let record = MembershipRecord::beside(config);
    let Some(address) = record.read().map_err(Error::of_file(&record.path))? else { return Ok(()) };
    if State::find(directory)?.is_some() {
        return Ok(());
    }
    Err(Error::Usage(format!(
        "this is the control machine {address} of a cluster, but {} has none of its data. Mount its disk. If the data is \
         lost, run `proffer control remove {address}` on another control machine, and here the command that it prints. To \
         start a new cluster instead, remove {}",
        directory.display(),
        record.path.display()
    )))
}

/// Reads the state of a control machine, or creates it.
pub async fn prepare(options: &Options) -> Result<Prepared, Error> {
    let (state, is_new) = match (State::find(&options.dir)?, options.join.as_ref().zip(options.master.as_ref())) {
        (Some(state), token) if state.is_in_place(options.address) || state.is_member() && token.is_none() => {
            (state, false)
        }
        (earlier, Some((token, masters))) => (Box::pin(join(options, token, masters, earlier)).await?, true),
        (Some(state), None) if state.is_removed => return Err(Error::Removed(state.address)),
        (Some(state), None) => (Box::pin(register(state)).await?, true),
        (None, None) => (Box::pin(start_cluster(options)).await?, true),
    };
    let own = state.address;
    let has_moved = options.address.is_some_and(|address| address != own) || !is_here(own);
    if has_moved && !reset::is_requested(&options.dir) {
        let remedy = match state.machines.members.len() {
            1 => {
                let flag = options.address.map(|address| format!(" --address {address}")).unwrap_or_default();
                format!("run `proffer control reset{flag}` here")
            }
            _ => format!(
                "run `proffer control remove {own}` on another control machine, and here the command that it prints"
            ),
        };
        return Err(Error::Usage(format!(
            "this control machine has joined with the address {own}; give it that address again, or {remedy}"
        )));
    }
    match options.zk.clone().filter(|given| *given != state.zookeeper) {
        None => Ok(Prepared { state, is_new }),
        Some(_) if state.runs_zookeeper() => {
            Err(Error::Usage("--zk: the control machines of this cluster run their own ZooKeeper".to_owned()))
        }
        Some(zookeeper) => {
            let state = State { zookeeper, ..state };
            // A wrong address must not replace the only stored one.
            let session = ensemble::open(&state).await?;
            let listed =
                session.read().await?.is_some_and(|node| String::from_utf8_lossy(&node.data).contains(&state.key));
            session.close().await;
            if !listed {
                return Err(Error::Usage(format!("--zk: {} does not list this control machine", state.zookeeper)));
            }
            state.save().map(|()| Prepared { state, is_new })
        }
    }
}

async fn start_cluster(options: &Options) -> Result<State, Error> {
    if options.zk.is_some() && !options.ensemble.is_empty() {
        return Err(Error::Usage(
            "--ensemble names machines that run ZooKeeper; leave out either it or --zk".to_owned(),
        ));
    }
    let address = options.own_address()?;
    let master = Role::Master.directory(&options.dir);
    let has_master = IdFile::of_master(&master).path().exists() || membership::credential_in(&master)?.is_some();
    if has_master && options.zk.is_none() && !options.paused {
        return Err(Error::Usage(format!(
            "{} belongs to a cluster already. If its masters use ZooKeeper, give their --zk. Otherwise create a backup, \
             start with --paused, and restore it",
            master.display()
        )));
    }
    let own = || format!("zk://proffer:{}@{}/proffer", random_word(), SocketAddr::new(address, PORTS[0]));
    let zookeeper = options.zk.clone().map_or_else(|| parse(&own()), Ok)?;
    let mut state = State { is_first: !options.paused && !has_master, ..State::new(&options.dir, address, zookeeper)? };
    state.machines.has_ensemble = options.zk.is_none();
    state.machines.is_paused = options.paused;
    if !state.runs_zookeeper() {
        // A wrong address must leave nothing behind.
        ensemble::open(&state).await?.close().await;
        return register(state).await;
    }
    state.machines.awaited.extend(&options.ensemble);
    let id = state.machines.add(&state.key, address)?;
    state.id = Some(id);
    state.voters = [id].into();
    state.save().map(|()| state)
}

async fn join(options: &Options, token: &Token, masters: &Masters, earlier: Option<State>) -> Result<State, Error> {
    let address = options.own_address()?;
    // A removal finds the certificate by the machine's address, which may still become any of its addresses.
    let certified = options.address.unwrap_or_else(|| any_address(address));
    membership::join_ahead(Kind::Master, &Role::Master.directory(&options.dir), token, masters, certified).await?;
    let mut cluster = Cluster::to_join(options)?;
    let zookeeper = cluster.token_for_role(Role::Marathon).await?.zookeeper;
    if zookeeper.is_empty() {
        let why = "this cluster's master runs without ZooKeeper, so it can have no second one; create a backup, and \
                   restore it on a control machine";
        return Err(Error::Usage(why.to_owned()));
    }
    let mut state = State::new(&options.dir, address, parse(&zookeeper)?)?;
    check_frameworks(&mut cluster, &state.zookeeper).await?;
    let machines = listed_machines(&state).await?;
    match earlier {
        Some(interrupted) if interrupted.id.is_none() => state.key = interrupted.key,
        Some(earlier) if machines.members.iter().any(|member| member.key == earlier.key) => {
            return Err(control_machines::Refused::Listed(earlier.address).into());
        }
        _ => {}
    }
    if options.address.is_none() {
        state.address = address_in_list(&machines, address).unwrap_or(address);
    }
    machines.clone().add(&state.key, state.address)?;
    zookeeper::set_data_aside(&options.dir)?;
    register(state).await
}

async fn listed_machines(state: &State) -> Result<Machines, Error> {
    let session = ensemble::open(state).await?;
    let machines = ensemble::update(&session, state, |_| Ok(())).await?;
    session.close().await;
    Ok(machines)
}

/// The address that `--ensemble` has named for this machine, or with which it was added before.
fn address_in_list(machines: &Machines, preferred: IpAddr) -> Option<IpAddr> {
    let listed = machines.members.iter().map(|member| member.address).chain(machines.awaited.iter().copied());
    listed.filter(|address| is_of_interface(*address)).min_by_key(|address| *address != preferred)
}

/// With another path than the running instances have, this machine would start a second, empty framework.
async fn check_frameworks(cluster: &mut Cluster, masters: &Address) -> Result<(), Error> {
    let servers: Vec<_> =
        cluster.status().await?.servers.into_iter().filter_map(|server| server.announcement).collect();
    for server in &servers {
        let role = server.role.as_str();
        let usual = masters.of_framework(&server.role);
        let is_usual_one = FRAMEWORK_ROLES.contains(&role) && ["", role].contains(&server.framework_name.as_str());
        // The leading master knows no path of a server that has not reported to it.
        let is_vouched_for =
            server.zookeeper_path.is_empty() && servers.iter().any(|other| other.zookeeper_path == usual.path());
        if is_usual_one && server.zookeeper_path != usual.path() && !is_vouched_for {
            return Err(Error::Usage(format!(
                "the {role} server at {} does not keep its state in {usual}, where control machines do; if it has just \
                 started, try again, or else add separate roles to this cluster, with `proffer token create all`",
                server.address
            )));
        }
    }
    Ok(())
}

/// Adds the machine to the list. Its key is saved first, so that it finds its entry again after an interruption.
async fn register(mut state: State) -> Result<State, Error> {
    state.save()?;
    let session = ensemble::open(&state).await?;
    let mut id = None;
    let add = |machines: &mut Machines| Ok(machines.add(&state.key, state.address).map(|own| id = Some(own))?);
    state.machines = ensemble::update(&session, &state, add).await?;
    let (current, _) = ensemble::current(&session, &State { id, ..state }).await?;
    session.close().await;
    current.save().map(|()| current)
}

fn parse(address: &str) -> Result<Address, Error> {
    address.parse().map_err(|error| Error::Usage(format!("the cluster's ZooKeeper address: {error}")))
}
