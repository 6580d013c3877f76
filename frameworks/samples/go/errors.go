// Decides which errors end the scheduler.

package main

import (
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "proffer/v1"
)

// errorInfo returns the details of a master's error, or nil. The getters of nil return empty values.
func errorInfo(err error) *errdetails.ErrorInfo {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == "proffer" {
			return info
		}
	}
	return nil
}

// isFinal says whether a new subscription would fail in the same way.
func isFinal(err error) bool {
	switch status.Code(err) {
	case codes.Unauthenticated, codes.PermissionDenied, codes.InvalidArgument, codes.OutOfRange, codes.NotFound,
		codes.Aborted, codes.Unimplemented:
		return true
	}
	return errorInfo(err).GetReason() == "WRONG_CLUSTER"
}

// closedError converts the last event of a stream to the error that a call would get.
func closedError(closed *pb.Closed) error {
	switch closed.Reason {
	case pb.CloseReason_CLOSE_REASON_SUPERSEDED:
		return status.Error(codes.Aborted, closed.Message)
	case pb.CloseReason_CLOSE_REASON_REMOVED:
		return status.Error(codes.NotFound, closed.Message)
	}
	return status.Error(codes.Unavailable, closed.Message)
}
