package main

// grpc.health.v1, as load balancers and Kubernetes' probes use it: without a login.

import (
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	. "quorate.test/etcd/connect"
)

func health([]string) {
	client := healthpb.NewHealthClient(Client(Endpoints()[0]).ActiveConnection())
	whole, other := &healthpb.HealthCheckRequest{}, &healthpb.HealthCheckRequest{Service: "other"}

	got := Must(client.Check(ctx, whole)).Status
	Expect(got == healthpb.HealthCheckResponse_SERVING, "Check: %v", got)
	_, err := client.Check(ctx, other)
	Expect(status.Code(err) == codes.NotFound, "Check of an unknown service: %v", err)
	got = Must(Must(client.Watch(ctx, whole)).Recv()).Status
	Expect(got == healthpb.HealthCheckResponse_SERVING, "Watch: %v", got)
	got = Must(Must(client.Watch(ctx, other)).Recv()).Status
	Expect(got == healthpb.HealthCheckResponse_SERVICE_UNKNOWN, "Watch of an unknown service: %v", got)
}
