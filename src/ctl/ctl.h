/*
 * ctl.h - kula-ctl: asks any node of a ring, tells a person or a script.
 *
 * One run, one verb. A verb opens connections (peer.h), looks into the answers
 * (value.h), and writes a table (table.h) or one JSON object (json.h) to
 * standard output; errors go to standard error, or into that object.
 */
#ifndef CTL_CTL_H
#define CTL_CTL_H

#include "base/buf.h"

enum ctl_exit {
    CTL_OK = 0,
    CTL_NEGATIVE = 1, /* not healthy, or the answer is no */
    CTL_USAGE = 2,
    CTL_NO_CONNECTION = 3,
    CTL_NO_AUTH = 4,
    CTL_TIMED_OUT = 5, /* or only some of the nodes answered */
    CTL_NO_FILE = 6,   /* a file can't be read */
    CTL_DAMAGED = 7,   /* a log is */
    CTL_INTERRUPTED = 130,
};

enum { CTL_HOST_MAX = 256, CTL_ERROR_MAX = 512 };

struct ctl_verb;

/* What the command line and the environment ask for. */
struct ctl {
    const struct ctl_verb *verb;
    const char **words; /* owned; behind the verb */
    uint32_t word_count;
    char host[CTL_HOST_MAX];
    uint16_t port;
    const char *socket_path; /* NULL: TCP */
    char *user, *password;   /* owned; NULL: none */
    int64_t db;
    int64_t timeout_ms; /* for each answer */
    int64_t wait_ms;    /* status: until healthy; -1: no */
    int64_t nodes;      /* status: so many are expected; 0: any */
    const char *key;    /* ring; NULL: all slots */
    int64_t base_port;  /* demo; 0: any */
    bool wants_keys;    /* log check: list them */
    bool is_json, has_color;
};

/*
 * X(ID, name, words behind it, function, summary). The function gets what was
 * asked and returns the exit code.
 */
#define CTL_VERBS(X)                                                           \
    X(STATUS, "status", "[--wait[=SECONDS]] [--nodes N]", status_run,          \
      "Check the ring's health and list its nodes.")                           \
    X(RING, "ring", "[--key KEY]", ring_run,                                   \
      "Show slot ownership, or compare the replicas of KEY.")                  \
    X(NODES, "nodes", "", nodes_run,                                           \
      "Show each member as the queried node sees it.")                         \
    X(HINTS, "hints", "", hints_run,                                           \
      "Show writes waiting for hinted handoff.")                               \
    X(REPAIR, "repair", "status", repair_run,                                  \
      "Show anti-entropy progress on each node.")                              \
    X(PREFIXES, "prefixes", "", prefixes_run,                                  \
      "List the rules for key prefixes.")                                      \
    X(DISK, "disk", "", disk_run,                                              \
      "Show commit log and disk tier usage on each node.")                     \
    X(LOG, "log", "check [--keys] FILE|DIR ...", log_run,                      \
      "Check a commit log for damage. Needs no server.")                       \
    X(DEMO, "demo", "[N] [--port PORT]", demo_run,                             \
      "Run a temporary local ring of N nodes (default 3).")                    \
    X(VERSION, "version", "", version_run,                                     \
      "Show the versions of kula-ctl and the server.")                         \
    X(HELP, "help", "[VERB]", help_run,                                        \
      "Show general help, or help for a verb.")

struct ctl_verb {
    const char *name, *words;
    int (*run)(struct ctl *ctl);
    const char *summary;
};

#define X(id, name, words, run, summary) int run(struct ctl *ctl);
CTL_VERBS(X)
#undef X

/* NULL: no such verb. */
const struct ctl_verb *ctl_find_verb(const char *name);
/* Says what went wrong, in the form that was asked for; returns `code`. */
int ctl_fail(const struct ctl *ctl, int code, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Writes it to standard output and frees it. */
void ctl_print(struct buf *text);

/* options.c: from the command line and the environment. CTL_OK (verb NULL: all
 * was said already), or CTL_USAGE and the reason is told. */
int options_read(struct ctl *ctl, int argc, char **argv);
void options_deinit(struct ctl *ctl);

#endif
