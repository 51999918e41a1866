package server

import (
	"context"
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// manageProcess reserves file descriptors for the log, and starts to adjust the garbage collector to the memory limit. An
// embedded server only measures the memory. The caller stops the pacer.
func manageProcess(ctx context.Context, cfg *config.Config, embedded bool, log *slog.Logger) (memoryBudget, *gcpacer.Pacer) {
	if embedded {
		memory := newMemoryBudget(cfg.MemoryLimit, false, memlimit.SharedProcess{}, log) // NATS is part of the measured heap
		return memory, gcpacer.Watch(ctx, memory.watcher)
	}
	if err := disk.ReserveDescriptors(); err != nil {
		log.Warn("no file descriptors are kept for the log", "error", err)
	}
	memory := newMemoryBudget(cfg.MemoryLimit, cfg.NATS.Enabled, memlimit.Process{}, log)
	return memory, gcpacer.Start(ctx, memory.watcher)
}
