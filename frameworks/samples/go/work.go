// Launches the tasks on offers, and follows them until they end.

package main

import (
	"fmt"
	"time"

	pb "proffer/v1"
)

const (
	// No update says that an unreachable agent has returned without a task, so the scheduler asks from time to time.
	reconcileInterval = 30 * time.Second
	// So many tasks with the longest possible command still fit into the 4 MiB of a request.
	maxTasks = 30
)

type work struct {
	command string
	// Resources of one task, in thousandths.
	cpus, mem uint64
	waiting   int
	// The agent of each task that was launched and has not ended.
	agents   map[string]string
	launches int
	failed   int
}

func newWork(command string, count int, cpus, mem uint64) *work {
	return &work{command: command, cpus: cpus, mem: mem, waiting: count, agents: map[string]string{}}
}

func (w *work) isDone() bool {
	return w.waiting == 0 && len(w.agents) == 0
}

func (w *work) onOffers(s *session, offers []*pb.Offer) error {
	for _, offer := range offers {
		if err := w.answer(s, offer); err != nil {
			return err
		}
	}
	if w.waiting > 0 {
		return nil
	}
	_, err := s.Suppress(s.ctx, &pb.SuppressRequest{SessionId: s.id})
	return err
}

// answer launches as many tasks as fit, or declines the offer.
func (w *work) answer(s *session, offer *pb.Offer) error {
	var tasks []*pb.TaskInfo
	cpus, mem := amount(offer, "cpus"), amount(offer, "mem")
	for ; w.waiting > 0 && cpus >= w.cpus && mem >= w.mem && len(tasks) < maxTasks; cpus, mem = cpus-w.cpus, mem-w.mem {
		tasks = append(tasks, w.nextTask(offer.AgentId))
	}
	if len(tasks) == 0 {
		_, err := s.Decline(s.ctx, &pb.DeclineRequest{SessionId: s.id, OfferIds: []string{offer.Id}})
		return err
	}
	launch := &pb.Operation{Operation: &pb.Operation_Launch{Launch: &pb.Launch{Tasks: tasks}}}
	accept := &pb.OfferAcceptance{OfferIds: []string{offer.Id}, Operations: []*pb.Operation{launch}}
	if w.waiting > 0 {
		// No filter, so that the master offers the rest again at once.
		accept.Filters = &pb.Filters{RefuseMs: new(uint64)}
	}
	request := &pb.AcceptRequest{SessionId: s.id, RequestId: offer.Id, Accepts: []*pb.OfferAcceptance{accept}}
	response, err := s.Accept(s.ctx, request)
	if err != nil {
		// The tasks may have started. The next session reconciles them.
		return err
	}
	for _, verdict := range response.Verdicts {
		if verdict.Rejection != nil {
			w.onRejection(verdict.TaskId, verdict.Rejection)
		}
	}
	return nil
}

// nextTask gives every attempt a new id, and notes the task before the master hears of it.
func (w *work) nextTask(agent string) *pb.TaskInfo {
	w.waiting--
	w.launches++
	id := fmt.Sprintf("task-%d", w.launches)
	w.agents[id] = agent
	return &pb.TaskInfo{
		Id:        id,
		Command:   &pb.Command{Value: w.command, Shell: true},
		Resources: []*pb.Resource{scalar("cpus", w.cpus), scalar("mem", w.mem)},
	}
}

func (w *work) onRejection(task string, rejection *pb.Rejection) {
	switch rejection.Kind {
	case pb.RejectionKind_REJECTION_KIND_OUTCOME_UNKNOWN:
		// The next reconciliation decides.
		return
	case pb.RejectionKind_REJECTION_KIND_INVALID, pb.RejectionKind_REJECTION_KIND_UNAUTHORIZED:
		w.failed++
	default:
		w.waiting++
	}
	delete(w.agents, task)
	fmt.Printf("%s: rejected: %s\n", task, rejection.Message)
}

// onUpdates acknowledges updates after it has handled them.
func (w *work) onUpdates(s *session, statuses []*pb.TaskStatus) error {
	request := &pb.AcknowledgeRequest{SessionId: s.id}
	for _, status := range statuses {
		if err := w.onStatus(s, status); err != nil {
			return err
		}
		if status.Sequence != 0 {
			acknowledgement := &pb.Acknowledgement{TaskId: status.TaskId, Sequence: status.Sequence}
			request.Acknowledgements = append(request.Acknowledgements, acknowledgement)
		}
	}
	if len(request.Acknowledgements) == 0 {
		return nil
	}
	_, err := s.Acknowledge(s.ctx, request)
	return err
}

// onStatus may see the same status twice. Only the first end of a task counts.
func (w *work) onStatus(s *session, status *pb.TaskStatus) error {
	if _, isActive := w.agents[status.TaskId]; !isActive {
		return nil
	}
	isLost := false
	switch status.State {
	case pb.TaskState_TASK_FINISHED:
	case pb.TaskState_TASK_FAILED, pb.TaskState_TASK_KILLED, pb.TaskState_TASK_ERROR:
		w.failed++
	case pb.TaskState_TASK_DROPPED, pb.TaskState_TASK_GONE, pb.TaskState_TASK_GONE_BY_OPERATOR,
		pb.TaskState_TASK_UNKNOWN:
		isLost = true
	default:
		return nil
	}
	delete(w.agents, status.TaskId)
	fmt.Printf("%s: %s %s\n", status.TaskId, status.State, status.Message)
	if !isLost {
		return nil
	}
	w.waiting++
	_, err := s.Revive(s.ctx, &pb.ReviveRequest{SessionId: s.id})
	return err
}

// reconcile asks about all tasks that have not ended, and returns the time until it should ask again.
func (w *work) reconcile(s *session) (time.Duration, error) {
	var queries []*pb.ReconcileQuery
	for task, agent := range w.agents {
		queries = append(queries, &pb.ReconcileQuery{TaskId: task, AgentId: agent})
	}
	pause := reconcileInterval
	for len(queries) > 0 {
		response, err := s.Reconcile(s.ctx, &pb.ReconcileRequest{SessionId: s.id, Tasks: queries})
		if err != nil {
			return 0, err
		}
		for _, answer := range response.Answers {
			if recovering := answer.GetRecovering(); recovering != nil {
				pause = time.Duration(recovering.RetryAfterMs) * time.Millisecond
			} else if err := w.onStatus(s, answer.GetStatus()); err != nil {
				return 0, err
			}
		}
		if !response.More {
			break
		}
		queries = queries[len(response.Answers):]
	}
	return pause, nil
}

// amount counts only ordinary resources. A task has to name reserved and revocable ones as they were offered.
func amount(offer *pb.Offer, name string) (milli uint64) {
	for _, resource := range offer.Resources {
		if resource.Name == name && resource.Reservation == nil && !resource.Revocable {
			milli += resource.GetScalarMilli()
		}
	}
	return milli
}

func scalar(name string, milli uint64) *pb.Resource {
	return &pb.Resource{Name: name, Value: &pb.Resource_ScalarMilli{ScalarMilli: milli}}
}
