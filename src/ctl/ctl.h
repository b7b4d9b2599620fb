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
    CTL_NO_FILE = 6,   /* a file can't be read or written */
    CTL_DAMAGED = 7,   /* a log or RDB file is */
    CTL_REFUSED = 8,   /* the ring refused a change */
    CTL_CANCELLED = 9, /* a change was cancelled during --wait */
    CTL_INTERRUPTED = 130,
};

enum { CTL_HOST_MAX = 256, CTL_ERROR_MAX = 512 };

enum ctl_method { METHOD_AUTO, METHOD_PSYNC, METHOD_SCAN };

struct ctl_verb;

/* The texts are arguments of the command line; NULL: not given. */
struct ctl_tls {
    bool is_on, is_insecure, skips_host_check;
    const char *ca_file, *ca_directory, *cert_file, *key_file, *sni;
    const char *ciphers, *ciphersuites;
    char first_host[CTL_HOST_MAX]; /* of -h or -u; "" for a source */
};

/* What the command line and the environment ask for. */
struct ctl {
    const struct ctl_verb *verb;
    const char **words; /* owned; behind the verb */
    uint32_t word_count;
    char host[CTL_HOST_MAX];
    uint16_t port;
    const char *socket_path; /* NULL: TCP */
    char *user, *password;   /* owned; NULL: none */
    char *url_login;         /* owned; only for options.c */
    bool may_be_user;   /* the password is a URL's single word before the @ */
    struct ctl_tls tls; /* for TCP connections */
    struct ctl_tls source_tls; /* the same, without the environment's part */
    int64_t db;
    int64_t timeout_ms; /* for each answer */
    int64_t wait_ms;    /* --wait; -1: no */
    int64_t reserve_s;  /* --reserve; 0: no */
    int64_t nodes;      /* status: so many are expected; 0: any */
    const char *key;    /* ring; NULL: all slots */
    int64_t base_port;  /* demo; 0: any */
    bool wants_keys;    /* log check: list them */
    bool is_wait_plain; /* --wait had no value */
    bool is_confirmed, is_dry_run, is_forced, is_autoscale, is_release;
    bool is_source; /* the server of a verb's URL, not a node */
    bool is_following, is_for_valkey, copies_settings, prunes;
    bool is_relayed;        /* backup: see relay.h */
    bool is_functions_only; /* of a relayed backup */
    enum ctl_method method; /* import */
    int64_t target_version; /* export: 100 * major + minor; 0: not given */
    bool is_json, has_color;
};

#define CTL_CHANGE_OPTIONS " [--yes] [--dry-run] [--wait[=SECONDS]] [--force]"

/*
 * X(ID, name, words behind it, function, summary). The function gets what was
 * asked and returns the exit code.
 */
#define CTL_VERBS(X)                                                           \
    X(STATUS, "status", "[--wait[=SECONDS]] [--nodes N]", status_run,          \
      "Check the ring's health and list its nodes.")                           \
    X(READY, "ready", "[--wait[=SECONDS]]", ready_run,                         \
      "Check that the contacted node can serve keys.")                         \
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
    X(COLOCATE, "colocate", "[add|del PREFIX]", colocate_run,                  \
      "List or change the rules that keep keys in one slot.")                  \
    X(DISK, "disk", "", disk_run,                                              \
      "Show commit log and disk tier usage on each node.")                     \
    X(LATENCY, "latency", "[COUNT]", latency_run,                              \
      "Find the node, link, key or client behind high latency.")               \
    X(SLOWLOG, "slowlog", "[COUNT]", slowlog_run,                              \
      "List the slow commands of all nodes.")                                  \
    X(CLIENTS, "clients", "[COUNT]", clients_run,                              \
      "List the busiest clients of all nodes.")                                \
    X(TOP, "top", "[COUNT]", top_run, "List the most used keys.")              \
    X(MEMORY, "memory", "", memory_run,                                        \
      "List the key prefixes that use the most memory.")                       \
    X(LEAVE, "leave", "NODE ..." CTL_CHANGE_OPTIONS, change_run,               \
      "Move the data off live nodes and remove them.")                         \
    X(REMOVE, "remove", "NODE ..." CTL_CHANGE_OPTIONS, change_run,             \
      "Remove dead nodes and rebuild their copies.")                           \
    X(REPLACE, "replace", "OLD NEW" CTL_CHANGE_OPTIONS, change_run,            \
      "Give OLD's slots to NEW and remove OLD.")                               \
    X(WEIGHT, "weight", "NODE WEIGHT" CTL_CHANGE_OPTIONS, change_run,          \
      "Change a node's share of the keys.")                                    \
    X(REPLICAS, "replicas", "N|'DC:N ...'" CTL_CHANGE_OPTIONS, change_run,     \
      "Change the number of copies of each key.")                              \
    X(REBALANCE, "rebalance",                                                  \
      "[--yes] [--dry-run] [--wait[=SECONDS]] [--force]", change_run,          \
      "Even out the nodes' shares, in few replica sets.")                      \
    X(PROMOTE, "promote", "NODE ..." CTL_CHANGE_OPTIONS, change_run,           \
      "Give spares a share of the keys.")                                      \
    X(RETIRE, "retire", "NODE ..." CTL_CHANGE_OPTIONS, change_run,             \
      "Move the data off nodes and keep them as spares.")                      \
    X(PRIMARIES, "primaries", "off|on NODE [--wait[=SECONDS]]", primaries_run, \
      "Move the primaries off a node, or allow them again.")                   \
    X(JOBS, "jobs",                                                            \
      "[throttle RATE|off | cancel [--yes] [--dry-run]] [--wait[=SECONDS]]",   \
      jobs_run, "Show, throttle or cancel data transfers.")                    \
    X(CONFIG, "config",                                                        \
      "get|diff [PATTERN ...] | set NAME VALUE ... | unset NAME ...",          \
      config_run, "Show, compare or change settings on all nodes.")            \
    X(EVENTS, "events", "", events_run,                                        \
      "List ring changes and scaling decisions with their reasons.")           \
    X(AUTOSCALE, "autoscale", "", autoscale_run,                               \
      "Show load, marks and what the autoscaler waits for.")                   \
    X(SAFE_TO_STOP, "safe-to-stop",                                            \
      "[NODE] [--reserve[=SECONDS] | --release] [--wait[=SECONDS]]",           \
      safe_to_stop_run, "Check that the ring can do without a node.")          \
    X(UPGRADE, "upgrade",                                                      \
      "status | finalize [--yes] [--dry-run] [--force] | "                     \
      "prepare" CTL_CHANGE_OPTIONS,                                            \
      upgrade_run, "Show or raise the feature level; stop a 0.1 ring.")        \
    X(BACKUP, "backup", "DIR [--wait[=SECONDS]]", backup_run,                  \
      "Save all keys, functions and users as of one moment.")                  \
    X(RESTORE, "restore", "DIR|FILE [--dry-run] [--wait[=SECONDS]]",           \
      restore_run, "Load a backup into an empty ring of any size.")            \
    X(IMPORT, "import",                                                        \
      "FILE | - | URL [--follow [--force]] [--method auto|psync|scan] "        \
      "[--settings] [--yes] "                                                  \
      "[--dry-run] [--wait[=SECONDS]]",                                        \
      import_run, "Load an RDB file, or copy a running Redis.")                \
    X(EXPORT, "export",                                                        \
      "FILE [--target redis-X.Y|valkey-X.Y | --valkey] | "                     \
      "URL [--follow [--force] [--prune]] [--settings] [--yes] "               \
      "[--wait[=SECONDS]]",                                                    \
      export_run, "Write all keys to an RDB file or a running Redis.")         \
    X(COMPARE, "compare", "URL [--wait[=SECONDS]]", compare_run,               \
      "Check that a Redis server has the same keys as the ring.")              \
    X(LOG, "log", "check [--keys] FILE|DIR ...", log_run,                      \
      "Check a commit log for damage. Needs no server.")                       \
    X(DEMO, "demo", "[N] [--port PORT] [--autoscale]", demo_run,               \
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
/* Report the verb's syntax as an error. Returns CTL_USAGE. */
int ctl_usage(const struct ctl *ctl);
/* Ask on the terminal, unless --yes was given. Returns CTL_OK, or reports why
 * nothing may be changed. */
int ctl_confirm(const struct ctl *ctl, const char *question);
/* Writes it to standard output and frees it. */
void ctl_print(struct buf *text);

/* options.c: from the command line and the environment. CTL_OK (verb NULL: all
 * was said already), or CTL_USAGE and the reason is told. */
int options_read(struct ctl *ctl, int argc, char **argv);
/* Erase the passwords from the arguments that other users can see. */
void options_hide_passwords(int argc, char **argv);
/* The options for the Redis server at `url`, with its own credentials. Returns
 * false if the URL is invalid. options_deinit follows in any case. */
bool options_of_source(struct ctl *source, const struct ctl *ctl,
                       const char *url);
void options_deinit(struct ctl *ctl);

#endif
