package main

import (
	"context"
	"os"
	"slices"
	"strings"

	"kafkarium/tests/clients/access"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	warmUpsMin = 5
	warmUpsMax = 15
	rounds     = 5
	// touched is more than a row of the table takes in the page cache, for three replicas.
	touched = 8 << 30
)

// warm: what a cluster takes that has run for a while. It takes loads until three in a row are no faster than the best before them, and then
// writes and reads each row of the table some times. The medians count.
func warm(ctx context.Context, admin *kadm.Client) (map[string]any, error) {
	if err := touchMemory(); err != nil {
		return nil, err
	}
	load := load{size: 1024, partitions: loadPartitions, maxBytes: 400_000_000, limit: patience}
	if err := load.warmUp(ctx, admin); err != nil {
		return nil, err
	}
	var rows []map[string]any
	for _, size := range []int{1024, 100} {
		for _, partitions := range []int{6, 24} {
			load.size, load.partitions = size, partitions
			if size == 100 {
				load.maxBytes = 100_000_000
			}
			if err := touchMemory(); err != nil {
				return nil, err
			}
			var written, read []figure
			for range rounds {
				one, other, err := load.round(ctx, admin, true)
				if err != nil {
					return nil, err
				}
				written, read = append(written, one), append(read, other)
			}
			rows = append(rows, map[string]any{"size": size, "partitions": partitions, "write": median(written), "read": median(read)})
		}
	}
	return map[string]any{"rows": rows}, nil
}

// warmUp has a cluster take loads until they get no faster.
func (l load) warmUp(ctx context.Context, admin *kadm.Client) error {
	best, slower := 0.0, 0
	for round := 0; round < warmUpsMax && (round < warmUpsMin || slower < 3); round++ {
		written, _, err := l.round(ctx, admin, true)
		if err != nil {
			return err
		}
		slower++
		if written.Rate > best {
			best, slower = written.Rate, 0
		}
	}
	return nil
}

// secure: what TLS costs a cluster that is warm. Plain and encrypted loads take turns.
func secure(ctx context.Context, admin *kadm.Client) (map[string]any, error) {
	plain := load{size: 1024, partitions: loadPartitions, maxBytes: 400_000_000, limit: patience}
	encrypted := plain
	encrypted.way = access.Franz(strings.Split(*secured, ","))
	// It takes all that the plain ones take, and more.
	if err := encrypted.warmUp(ctx, admin); err != nil {
		return nil, err
	}
	if err := touchMemory(); err != nil {
		return nil, err
	}
	found := map[string][]figure{}
	for range rounds {
		for name, load := range map[string]load{"plain": plain, "TLS": encrypted} {
			written, _, err := load.round(ctx, admin, false)
			if err != nil {
				return nil, err
			}
			found[name] = append(found[name], written)
		}
	}
	return map[string]any{"plain": median(found["plain"]), "TLS": median(found["TLS"])}, nil
}

// median is taken of each figure alone.
func median(all []figure) figure {
	of := func(get func(figure) float64) float64 {
		values := make([]float64, len(all))
		for n, one := range all {
			values[n] = get(one)
		}
		slices.Sort(values)
		return values[len(values)/2]
	}
	return figure{
		Rate:    of(func(f figure) float64 { return f.Rate }),
		Cluster: of(func(f figure) float64 { return f.Cluster }),
		Client:  of(func(f figure) float64 { return f.Client }),
		Request: of(func(f figure) float64 { return f.Request }),
		Batch:   of(func(f figure) float64 { return f.Batch }),
		Wait:    of(func(f figure) float64 { return f.Wait }),
	}
}

// touchMemory writes a large file and removes it. A virtual machine gets its memory from the host when it first uses it, which takes five times as
// long as copying into memory that it has: without this, the figures would be about the host.
func touchMemory() error {
	file, err := os.CreateTemp(*scratch, "touched")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	block := make([]byte, 1<<20)
	for written := 0; written < touched; written += len(block) {
		if _, err := file.Write(block); err != nil {
			return err
		}
	}
	return nil
}
