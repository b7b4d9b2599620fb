/*
 * state.h - what the files of this folder share.
 */
#ifndef NODE_SERVICES_SETTINGS_STATE_H
#define NODE_SERVICES_SETTINGS_STATE_H

#include "cluster/member/transitions.h"
#include "config/settings.h"
#include "node/services/service/api.h"

#define AGREED_ROW(ID, name, KIND, USE, SCOPE, ...) +(FOR_##SCOPE == FOR_RING)

enum {
    AGREED_COUNT = 0 DIRECTIVES(AGREED_ROW), /* settings of the whole ring */
    AGREED_BYTES = 72,                       /* of a value, and its end */
};

/* As CONFIG GET shows them. */
struct agreed_values {
    char text[AGREED_COUNT][AGREED_BYTES];
};

/* The version of this line says which defaults a ring has. The previous release
 * derives its quorums as this one does only from DEFAULTS_FOLLOW_N. */
#define DEFAULTS_LINE "conditional-default"
enum {
    DEFAULTS_FOLLOW_N = 2,
    DEFAULTS_SEARCH, /* also, `search auto` means yes */
};

struct feature_state {
    _Atomic uint32_t level;                  /* 0 until it is first read */
    _Atomic uint8_t supported[RING_NUMBERS]; /* valid while it is reachable */
    uint64_t settings_version; /* last read; under the ring lock */
};

struct ring_settings {
    struct feature_state feature;
    /* Under the ring lock. */
    struct buf agreed_text;         /* as published, or to be */
    bool is_agreed_new;             /* it has lines that are not applied yet */
    struct transitions transitions; /* events.c */
    /* ring_config.c, under the lock: the last line of each setting */
    struct applied_line {
        uint64_t version, hash;
    } applied[SETTING_COUNT];
    /* Worker 0. */
    bool has_defaults; /* the line is published; written under the lock */
    struct agreed_values agreed; /* settings of the whole ring, as agreed */
    struct agreed_values own;    /* and as this node has them */
    uint64_t own_version;        /* settings_version() of `own` */
};

static inline struct ring_settings *
ring_settings(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_AGREED);
}

#endif
