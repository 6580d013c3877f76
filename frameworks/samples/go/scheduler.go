// Finds the leader, subscribes, and subscribes again after every failure.

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "proffer/v1"
)

const (
	minPause         = 50 * time.Millisecond
	maxPause         = 2 * time.Second
	missedHeartbeats = 5
	// The master kills the tasks if the scheduler is away for so long.
	failoverTimeout = time.Minute
)

type scheduler struct {
	cluster *cluster
	work    *work
	request *pb.SubscribeRequest
	epoch   uint64
	pause   time.Duration
}

// session is one subscription. All calls carry its id.
type session struct {
	pb.SchedulerServiceClient
	ctx context.Context
	id  string
}

func newScheduler(cluster *cluster, work *work) *scheduler {
	started := time.Now()
	timeout := proto.Uint64(uint64(failoverTimeout.Milliseconds()))
	request := &pb.SubscribeRequest{
		Framework:   &pb.FrameworkInfo{Name: "go-sample", FailoverTimeoutMs: timeout},
		Incarnation: uint64(started.UnixMilli()),
		SchedulerId: fmt.Sprintf("%d-%d", os.Getpid(), started.UnixNano()),
	}
	return &scheduler{cluster: cluster, work: work, request: request, pause: minPause}
}

// run returns when the work is done and the framework is removed, or after a final error.
func (s *scheduler) run() error {
	master := s.cluster.nextMaster()
	for {
		err := s.subscribe(master)
		// If the answer to Teardown was lost, the framework is already gone.
		if err == nil || s.work.isDone() && status.Code(err) == codes.NotFound {
			return nil
		}
		if isFinal(err) {
			return fmt.Errorf("%s: %w", master, err)
		}
		log.Printf("%s: %s", master, status.Convert(err).Message())
		time.Sleep(s.pause)
		if s.pause *= 2; s.pause > maxPause {
			s.pause = maxPause
		}
		// After an election, a standby may still name the old leader. That call fails, and the next master is tried.
		if master = errorInfo(err).GetMetadata()["leader"]; master == "" {
			master = s.cluster.nextMaster()
		}
	}
}

// subscribe runs one session at this master.
func (s *scheduler) subscribe(master string) error {
	conn, err := grpc.Dial(master, s.cluster.options...)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	silence := time.AfterFunc(callTimeout, cancel)
	defer silence.Stop()

	client := pb.NewSchedulerServiceClient(conn)
	stream, err := client.Subscribe(ctx, s.request)
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if closed := first.GetClosed(); closed != nil {
		return closedError(closed)
	}
	subscribed := first.GetSubscribed()
	if subscribed == nil || first.Epoch < s.epoch {
		return errors.New("this master is not the latest leader")
	}
	s.epoch, s.pause = first.Epoch, minPause
	s.request.Framework.Id, s.request.ClusterId = subscribed.FrameworkId, subscribed.ClusterId
	if err := s.cluster.learnMasters(ctx, conn); err != nil {
		log.Printf("%s does not list the other masters: %v", master, err)
	}
	log.Printf("subscribed at %s as %s", master, subscribed.FrameworkId)

	timeout := missedHeartbeats * time.Duration(subscribed.HeartbeatIntervalMs) * time.Millisecond
	silence.Reset(timeout)
	return s.serve(&session{client, ctx, subscribed.SessionId}, stream, func() { silence.Reset(timeout) })
}

// serve handles events and reconciles until the work is done.
func (s *scheduler) serve(session *session, stream pb.SchedulerService_SubscribeClient, onEvent func()) error {
	events, broken := receive(stream)
	reconcile := time.After(0)
	for !s.work.isDone() {
		var err error
		select {
		case event := <-events:
			onEvent()
			err = s.handle(session, event)
		case <-reconcile:
			var pause time.Duration
			pause, err = s.work.reconcile(session)
			reconcile = time.After(pause)
		case err = <-broken:
		}
		if err != nil {
			return err
		}
	}
	_, err := session.Teardown(session.ctx, &pb.TeardownRequest{SessionId: session.id})
	return err
}

func (s *scheduler) handle(session *session, event *pb.Event) error {
	switch event := event.Event.(type) {
	case *pb.Event_Offers:
		return s.work.onOffers(session, event.Offers.Offers)
	case *pb.Event_Updates:
		return s.work.onUpdates(session, event.Updates.Statuses)
	case *pb.Event_Closed:
		return closedError(event.Closed)
	}
	return nil
}

// receive passes on the stream's events, and then the reason for its end.
func receive(stream pb.SchedulerService_SubscribeClient) (<-chan *pb.Event, <-chan error) {
	events, broken := make(chan *pb.Event), make(chan error, 1)
	go func() {
		for {
			event, err := stream.Recv()
			if err != nil {
				broken <- err
				return
			}
			select {
			case events <- event:
			case <-stream.Context().Done():
			}
		}
	}()
	return events, broken
}
