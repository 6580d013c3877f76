//! Names, references and owners.

use crate::{
    placement::{create_network, volume},
    world::{World, container, refusal},
};
use docker_front_api::labels;
use docker_front_core::{Command, Placement};

#[test]
fn references_find_only_what_the_caller_owns() {
    let mut world = World::new();
    let web = world.run(container("/web", 100));
    let network = create_network(&mut world, "shop", false);
    world
        .ask(Command::NetworkCreated {
            id: network.clone(),
            engine_id: "engine".to_owned(),
            agent: proto_types::AgentId::new("a").unwrap(),
        })
        .unwrap();
    world.ask(volume("node1/data", false)).unwrap();
    let view = world.view();
    for reference in [&web.id, &web.id[..5], "web", "/web", "node1/web", "/node1/web"] {
        assert_eq!(view.container("ann", reference).unwrap().key, web.key);
        assert_eq!(refusal(view.container("bob", reference)), format!("404 No such container: {reference}"));
    }
    assert!(["", "/", "we", "node2/web"].iter().all(|reference| view.container("ann", reference).is_err()));
    for reference in [&network, &network[..5], "shop", "engine"] {
        assert!(view.network("ann", reference).is_ok() && view.network("bob", reference).is_err());
    }
    assert!(view.volume("ann", "node1/data").is_ok() && view.volume("ann", "node2/data").is_err());
    assert!(view.volume("bob", "data").is_err());

    let foreign = Placement { owner: "bob".to_owned(), ..container("other", 100) };
    let mut refused = |placement| refusal(world.create(placement));
    assert_eq!(
        refused(Placement { beside: vec![web.id.clone()], ..foreign.clone() }),
        format!("400 No such container: {}", web.id)
    );
    assert_eq!(
        refused(Placement { networks: vec!["shop".to_owned()], ..foreign.clone() }),
        "400 network shop not found"
    );
    let wanted = "409 the volume name data is already in use by another user";
    assert_eq!(refused(Placement { volumes: vec!["data".to_owned()], ..foreign.clone() }), wanted);
    assert!(refused(Placement { name: Some("web".to_owned()), ..foreign }).contains("by a container of another user."));
    for (owner, wanted) in
        [("ann", "409 network with name shop"), ("bob", "400 the network name shop is already in use by")]
    {
        let owner = owner.to_owned();
        let name = "shop".to_owned();
        let body = serde_json::Value::Null;
        let refused =
            refusal(world.ask(docker_front_core::Command::CreateNetwork { owner, name, is_overlay: false, body }));
        assert!(refused.starts_with(wanted), "{refused}");
    }
}

#[test]
fn the_beginning_of_several_ids_is_refused() {
    let mut world = World::new();
    let ids: Vec<_> =
        (0..17).map(|_| world.create(Placement { name: None, ..container("", 10) }).unwrap().id.clone()).collect();
    let shared = ids.iter().map(|id| &id[..1]).find(|first| ids.iter().filter(|id| id.starts_with(first)).count() > 1);
    assert!(refusal(world.view().container("ann", shared.unwrap())).starts_with("400 Multiple IDs"));
}

#[test]
fn a_name_is_taken_from_the_request_until_the_removal() {
    let mut world = World::new();
    let first = world.send(Command::Place(Box::new(container("web", 8000))));
    assert!(refusal(world.create(container("web", 100))).contains("by a container that is being created."));
    assert!(world.answer(first).is_err());
    let web = world.run(container("web", 100));
    let other = world.run(container("other", 100));
    let rename = |name: &str| Command::Rename { key: other.key.clone(), name: name.to_owned() };
    let wanted = format!(r#"409 Conflict. The container name "/web" is already in use by container "{}"."#, web.id);
    assert!(refusal(world.ask(rename("/web"))).starts_with(&wanted));
    assert!(refusal(world.ask(rename("a b"))).starts_with("400 Invalid container name"));

    // The agent's report of the removal is still under way.
    world.agent_of(&web).set_state(&web.key.0, docker_front_core::ContainerState::Exited);
    world.agent_of(&web).remove(&web.key.0);
    world.send(Command::Removed(web.key.clone()));
    world.deliver_report(0);
    let renamed = world.send(rename("web"));
    assert!(world.answers[&renamed].is_ok());
    assert!(world.create(container("other", 100)).is_ok());
    assert!(world.recorded().iter().all(|kind| *kind != "container_adopted"));
}

#[test]
fn the_name_of_a_container_that_removes_itself_is_free_at_once() {
    let mut world = World::new();
    let once = Placement { auto_remove: true, ..container("once", 100) };
    let first = world.run(once.clone());
    world.agent_of(&first).remove(&first.key.0);
    let begun = world.now;
    world.run(once.clone());
    assert_eq!(world.now, begun);
    assert!(refusal(world.create(once)).starts_with("409"));
}

#[test]
fn a_container_does_not_start_until_its_removed_network_is_replaced() {
    let mut world = World::new();
    let id = create_network(&mut world, "shop", false);
    let web = world.create(Placement { networks: vec!["shop".to_owned()], ..container("web", 100) }).unwrap();
    assert_eq!(world.view().network_users(&id).next().unwrap().key, web.key);
    assert_eq!(world.view().network_by_name("shop").unwrap().id, id);
    world.ask(Command::RemoveNetwork(id.clone())).unwrap();
    world.restart_front();
    world.pass(200);
    let wanted = "404 network shop not found, because it was removed; create it again with `docker network create` or \
                  `docker compose up`, or create container web again";
    assert_eq!(refusal(world.start(&web)), wanted);
    assert_eq!(world.view().containers[&web.key].removed_networks[&id], "shop");

    // The name alone is not enough. The server first connects the container to the new network at its engine.
    let new = create_network(&mut world, "shop", false);
    world.ask(Command::ConnectNetwork { id: new, key: web.key.clone() }).unwrap();
    assert_eq!(refusal(world.start(&web)), wanted);
    world.ask(Command::DisconnectNetwork { id, key: web.key.clone() }).unwrap();
    assert!(world.view().containers[&web.key].removed_networks.is_empty());
    world.start(&web).unwrap();
}

#[test]
fn copied_or_changed_labels_add_no_container() {
    let mut world = World::new();
    let web = world.run(container("web", 100));
    let mut copy = world.agents[0].containers[&web.key.0].clone();
    copy.id = "copy".to_owned();
    let mut changed = copy.clone();
    changed.labels.values_mut().for_each(|value| *value = value.replace(&web.key.0, "another"));
    assert_eq!(changed.labels[labels::KEY], "another");
    for reported in [copy, changed] {
        world
            .agents
            .iter_mut()
            .for_each(|agent| agent.report(docker_front_core::NodeReport::Container(reported.clone())));
    }
    world.pass(5);
    assert_eq!(world.view().containers.values().map(|found| &found.id).collect::<Vec<_>>(), [&web.id]);
}
