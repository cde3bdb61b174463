package main

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"slices"

	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"
)

// As many as real servers are reported to put into one answer.
const areasPerAnswer = 2000

// An answer also covers at most this part of a disk, so that small disks need several, of which some are empty.
const answersPerDisk = 8

// A snapshot to take of a running VM. Each disk has its change ID, and its changes since the last snapshot.
type snapshotConfig struct {
	Uuid, Name string
	Disks      []diskConfig
}

// The simulator lacks changed block tracking.
type tracker struct {
	types.ManagedObjectReference
	*server
}

func (s *server) trackerFor(method *simulator.Method) mo.Reference {
	method.This = types.ManagedObjectReference{Type: "Tracker", Value: "tracker"}
	return &tracker{method.This, s}
}

func (s *server) findVm(ctx context.Context, uuid string) *object.VirtualMachine {
	return must(object.NewSearchIndex(s.client).FindByUuid(ctx, nil, uuid, true, nil)).(*object.VirtualMachine)
}

// Returns the snapshot's ID.
func (s *server) takeSnapshot(ctx context.Context, file string) string {
	var wanted snapshotConfig
	check(json.Unmarshal(must(os.ReadFile(file)), &wanted))
	registry := s.model.Map()
	remote := s.findVm(ctx, wanted.Uuid)
	vm := registry.Get(remote.Reference()).(*simulator.VirtualMachine)
	vm.Config.Hardware.Device = s.devices(wanted.Disks, registry.Any("Datastore").(*simulator.Datastore))
	task := must(remote.CreateSnapshot(ctx, wanted.Name, "", false, false))
	s.history = append(s.history, wanted.Disks)
	return must(task.WaitForResult(ctx)).Result.(types.ManagedObjectReference).Value
}

func (t *tracker) QueryChangedDiskAreas(ctx *simulator.Context, request *types.QueryChangedDiskAreas) soap.HasFault {
	snapshot := ctx.Map.Get(*request.Snapshot).(*simulator.VirtualMachineSnapshot)
	disk := object.VirtualDeviceList(snapshot.Config.Hardware.Device).FindByKey(request.DeviceKey).(*types.VirtualDisk)
	areas, isKnown := t.changesBetween(request.ChangeId, disk.Backing.(*types.VirtualDiskFlatVer2BackingInfo).ChangeId)
	if !isKnown {
		return &methods.QueryChangedDiskAreasBody{Fault_: simulator.Fault("", &types.FileFault{File: "ctk"})}
	}
	start := request.StartOffset
	end := min(disk.CapacityInBytes, start+disk.CapacityInBytes/answersPerDisk)
	answer := types.DiskChangeInfo{StartOffset: start}
	for _, area := range areas {
		from, to := max(start, area.Start), min(end, area.Start+area.Length)
		if from < to && len(answer.ChangedArea) == areasPerAnswer {
			end = from
		} else if from < to {
			answer.ChangedArea = append(answer.ChangedArea, types.DiskChangeExtent{Start: from, Length: to - from})
		}
	}
	answer.Length = end - start
	return &methods.QueryChangedDiskAreasBody{Res: &types.QueryChangedDiskAreasResponse{Returnval: answer}}
}

func (t *tracker) changesBetween(since, until string) (areas []types.DiskChangeExtent, isKnown bool) {
	followed := -1
	for _, disks := range t.history {
		if followed != -1 {
			areas = append(areas, disks[followed].Changes...)
		} else {
			followed = slices.IndexFunc(disks, func(disk diskConfig) bool { return disk.ChangeId == since })
		}
		if followed != -1 && disks[followed].ChangeId == until {
			slices.SortFunc(areas, func(a, b types.DiskChangeExtent) int { return cmp.Compare(a.Start, b.Start) })
			return areas, true
		}
	}
	return nil, false
}
