// Connections to masters: TLS, the token, and the masters' addresses.

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "proffer/v1"
)

const (
	callTimeout     = 10 * time.Second
	maxMessageBytes = 16 << 20
)

type cluster struct {
	masters []string
	next    int
	options []grpc.DialOption
}

// newCluster uses TLS if there is a token.
func newCluster(masters []string, token, caFile string) (*cluster, error) {
	options := []grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
		grpc.WithUnaryInterceptor(withTimeout),
	}
	if token = strings.TrimSpace(token); token == "" || token == "none" {
		return &cluster{masters: masters, options: append(options, grpc.WithInsecure())}, nil
	}
	roots, err := readCA(caFile)
	if err != nil {
		return nil, err
	}
	transport := credentials.NewTLS(&tls.Config{RootCAs: roots})
	options = append(options, grpc.WithTransportCredentials(transport), grpc.WithPerRPCCredentials(bearer(token)))
	return &cluster{masters: masters, options: options}, nil
}

// readCA reads the file, or else the variable that every task gets.
func readCA(file string) (*x509.CertPool, error) {
	pem, err := base64.StdEncoding.DecodeString(os.Getenv("PROFFER_TASK_CA_BASE64"))
	if file != "" {
		pem, err = os.ReadFile(file)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the CA: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, errors.New("found no CA certificate; run `proffer ca show > ca.pem`, and add -ca ca.pem")
	}
	return roots, nil
}

// nextMaster returns the known masters in turn.
func (c *cluster) nextMaster() string {
	c.next++
	return c.masters[(c.next-1)%len(c.masters)]
}

// learnMasters adds the masters that the leader lists. It removes none, because a new leader may not know all yet.
func (c *cluster) learnMasters(ctx context.Context, leader *grpc.ClientConn) error {
	stream, err := pb.NewDiscoveryServiceClient(leader).Discover(ctx, &pb.DiscoverRequest{})
	if err != nil {
		return err
	}
	answer, err := stream.Recv()
	if err != nil {
		return err
	}
	known := map[string]bool{}
	for _, master := range c.masters {
		known[master] = true
	}
	for _, master := range answer.Masters {
		if !known[master] {
			c.masters = append(c.masters, master)
		}
	}
	return nil
}

func withTimeout(ctx context.Context, method string, request, reply interface{}, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return invoke(ctx, method, request, reply, conn, options...)
}

// bearer sends a token with every call.
type bearer string

func (token bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(token)}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }
