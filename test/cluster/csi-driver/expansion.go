package main

import (
	"context"
	"os"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ControllerExpandVolume works offline only: growing a mounted ext4 needs CAP_SYS_RESOURCE.
func (c *controller) ControllerExpandVolume(_ context.Context, request *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	v, err := c.store.byID(request.GetVolumeId())
	if err != nil {
		return nil, status.Error(codes.NotFound, err.Error())
	}
	file := c.store.path(v)
	if found, err := device(file); found != "" || err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "it is in use: %s %v", found, err)
	}
	size := max(v.size, rounded(request.GetCapacityRange().GetRequiredBytes()))
	hasFilesystem := request.GetVolumeCapability().GetMount() != nil
	err = os.Truncate(file, size)
	if _, unformatted := run("blkid", "--probe", file); err == nil && hasFilesystem && unformatted == nil {
		_, err = run("resize2fs", "-f", file)
	}
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: size, NodeExpansionRequired: hasFilesystem}, nil
}

// NodeExpandVolume has nothing left to do, but the PVC gets its new capacity only once a pod has caused this call.
func (n *nodeServer) NodeExpandVolume(_ context.Context, request *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	v, err := n.own(request.GetVolumeId())
	return &csi.NodeExpandVolumeResponse{CapacityBytes: v.size}, err
}
