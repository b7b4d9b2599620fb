/*
 * sickness.h - decide whether this node is much slower than its peers.
 *
 * The input is a reading per second, and the reports of a few witnesses in the
 * node's data centre. The verdict only moves primaries and clients, so a wrong
 * one costs a handover and nothing else.
 */
#ifndef CLUSTER_MEMBER_SICKNESS_H
#define CLUSTER_MEMBER_SICKNESS_H

#include "base/base.h"

enum {
    SICKNESS_WITNESSES = 4,
    SICKNESS_LAGGARDS = 4,
    SICKNESS_WINDOW = 6,       /* readings */
    SICKNESS_BAD_READINGS = 4, /* of those, for a verdict */
};

/* The values are gossiped. */
enum sickness_cause {
    SICK_NONE,
    SICK_CPU,
    SICK_DELAY,
    SICK_LOSS,
    SICK_DISK,
    SICK_SPACE,
    SICK_LAG,
    SICK_CAUSES,
};

/* What a node tells its peers, so that they can compare themselves with it. */
struct sickness_report {
    uint32_t paused_percent;
    uint32_t quota_cores; /* rounded up; 0: no quota */
    uint32_t trip_ms;     /* a slow round trip on its best link; 0: unknown */
    uint64_t capacity_bytes; /* of its commit log */
    /* See node/peer_memory.h; 0: unknown. */
    uint64_t limit_bytes, room_bytes;
    /* Its followers that are far behind the others; 0: none. */
    uint16_t laggards[SICKNESS_LAGGARDS];
};

/* One second's probes of one witness. Zeroed memory means none. */
struct sickness_probes {
    uint32_t longest_ms; /* rounded up */
    /* The same without the time in which this node was not listening. */
    uint32_t least_wait_ms, most_wait_ms;
};

struct sickness_reading {
    uint32_t paused_percent; /* of the time, the whole process could not run */
    uint32_t quota_cores;
    uint32_t cpu_percent; /* 100 is one core */
    uint32_t threads;
    uint64_t bus_bytes;
    /* Received for its own clients: requests, and others' replies and messages.
     */
    uint64_t client_bytes;
    bool is_laggard; /* in a primary's recent report */
    struct sickness_witness {
        uint32_t number; /* 0: none */
        bool is_recent;  /* its report */
        struct sickness_report report;
        struct sickness_probes probes;
    } witnesses[SICKNESS_WITNESSES];
};

/* Zeroed memory is valid. */
struct sickness {
    struct sickness_reading readings[SICKNESS_WINDOW]; /* the newest first */
    uint32_t peak_cpu_percent;
};

struct sickness_verdict {
    enum sickness_cause cause; /* never one of the disk */
    bool is_suspect;           /* more probes and recent reports are wanted */
    struct sickness_report report;
};

void sickness_add_probe(struct sickness_probes *probes, uint32_t trip_ms,
                        uint32_t wait_ms);
struct sickness_verdict sickness_step(struct sickness *sickness,
                                      const struct sickness_reading *reading);
/* Return a phrase that follows a node's name, or NULL for SICK_NONE. */
const char *sickness_text(enum sickness_cause cause);

#endif
