/*
 * options.h - the command line of kula-load.
 */
#ifndef BENCH_OPTIONS_H
#define BENCH_OPTIONS_H

#include "keys.h"
#include "mix.h"
#include "wire.h"

#include <stdint.h>

enum { OPTIONS_PORTS_MAX = 128 };

struct options {
    const char *host;      /* a numeric address */
    const char *unix_path; /* instead of host and port; may be NULL */
    uint16_t ports[OPTIONS_PORTS_MAX];
    uint32_t port_count;
    const char *ca_path, *user, *password;
    enum wire_protocol protocol;
    uint32_t pids[OPTIONS_PORTS_MAX]; /* whose processor time is measured */
    uint32_t pid_count;
    int32_t cpu; /* core of the generator; -1: any */
    uint32_t connection_count;
    uint32_t user_count;     /* 0: every connection is always busy */
    const char *routes_path; /* may be NULL */
    uint32_t pipeline;
    struct keys_spec keys;
    uint32_t value_bytes_min, value_bytes_max;
    bool is_json_values, is_log_sizes;
    uint32_t get_percent;
    struct mix mix;
    uint32_t slot_first, slot_last;
    bool is_cache_aside;
    bool preloads;
    bool verifies;
    bool is_json;
    uint64_t request_count; /* 0: no limit */
    double seconds;         /* 0: no limit */
    double warmup_seconds;
    uint32_t wait_count;
    uint64_t rate;
    uint32_t sleep_ms;
};

enum options_verdict {
    OPTIONS_RUN,
    OPTIONS_HELP,  /* printed; nothing else to do */
    OPTIONS_WRONG, /* said so on stderr */
};

enum options_verdict options_parse(struct options *options, int argc,
                                   char **argv);

#endif
