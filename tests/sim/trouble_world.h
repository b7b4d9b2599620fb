/*
 * trouble_world.h - a cache with commit logs, small disks and a stream of large
 * writes, for tests in which one node is slow or short of space.
 */
#ifndef SIM_TROUBLE_WORLD_H
#define SIM_TROUBLE_WORLD_H

#include "cluster/member/sickness.h"
#include "sim/meters.h"

enum {
    TROUBLE_MIB = 1024 * 1024,
    PAGE_BYTES = 1500,
    LARGE_PAGE_BYTES = 8000,
    NARROW_BYTES_PER_MS = 300,
};

struct trouble_config {
    uint64_t seed;
    uint32_t nodes, workers;
    uint32_t write_quorum; /* 0: the default */
    uint32_t datacenters;
    const char *scope;
    uint64_t disk_bytes; /* of each file system; 0: no commit logs */
    const char *memory;  /* maxmemory; NULL: none */
    const char *tier;    /* disk-max-bytes; NULL: none */
};

/* Sets page:0, page:1 and so on, without waiting for the replies. */
struct trouble_writer {
    struct sim_conn *conn;
    const char *command, *prefix; /* at first, "SET" and "page:" */
    uint32_t page_bytes;          /* at most LARGE_PAGE_BYTES */
    uint32_t batch;               /* pages every 10 ms; 0: it rests */
    uint32_t window;              /* the most that are unanswered */
    uint32_t pages;               /* after so many, it starts again at page:0 */
    uint32_t sent, answered, errors;
    int64_t longest_ms; /* without a reply, while one was due */
    int64_t heard_ms;
    struct buf input;
};

/* It must not move. */
struct trouble_world {
    struct sim *sim;
    struct trouble_config config;
    struct sim_ring ring;
    struct sim_log log;
    struct sim_meters meters;
    struct trouble_writer writer;
    bool was_on_probation[SIM_NODES_MAX]; /* at any time since the start */
    bool was_full[SIM_NODES_MAX];         /* its log refused growth */
};

/* Start a ring, and wait until it is steady. SIM_NOISY=1 prints its logs. */
void trouble_world_start(struct trouble_world *world,
                         const struct trouble_config *config);
void trouble_world_end(struct trouble_world *world);
/* Return false if the ring is not steady within two minutes. */
bool trouble_world_settle(struct trouble_world *world);
/* Start a node that is down, with the world's settings. */
void trouble_world_restart(struct trouble_world *world, uint32_t node);

/* Find the owners of a key in a steady ring, its primary first. */
void trouble_world_owners(struct trouble_world *world, const char *key,
                          uint32_t owners[SIM_NODES_MAX]);
/* Limit what all others send to a node. */
void trouble_world_narrow(struct trouble_world *world, uint32_t node,
                          int64_t bytes_per_ms);
enum sickness_cause trouble_world_sickness(struct trouble_world *world,
                                           uint32_t node);
uint64_t trouble_world_evicted(struct trouble_world *world, uint32_t node);

/* Connect the writer to a node, and have it write from now on. */
void trouble_world_write(struct trouble_world *world, uint32_t node,
                         uint32_t batch, uint32_t pages);
/* Stop it, and wait for its replies. */
void trouble_world_drain(struct trouble_world *world);
/* Write so many pages through a node, and wait for the replies. */
void trouble_world_fill(struct trouble_world *world, uint32_t node,
                        uint32_t pages);

#endif
