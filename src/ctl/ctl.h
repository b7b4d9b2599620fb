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
    CTL_DAMAGED = 7,   /* a log, RDB file or ring file is */
    CTL_REFUSED = 8,   /* the ring refused a change */
    CTL_CANCELLED = 9, /* a change was cancelled during --wait */
    CTL_INTERRUPTED = 130,
};

enum { CTL_HOST_MAX = 256, CTL_ERROR_MAX = 512 };

enum ctl_method { METHOD_AUTO, METHOD_PSYNC, METHOD_SCAN };

struct authority;
struct ctl_verb;

/* The texts are arguments of the command line; NULL: not given. */
struct ctl_tls {
    bool is_on, is_insecure, skips_host_check;
    const char *ca_file, *ca_directory, *cert_file, *key_file, *sni;
    const char *ciphers, *ciphersuites;
    /* Of a ring file: trusted if ca_file and ca_directory are not given. */
    const struct authority *authority;
    char first_host[CTL_HOST_MAX]; /* of -h or -u; "" for a source */
};

/* What the command line and the environment ask for. */
struct ctl {
    const struct ctl_verb *verb;
    const char **words; /* owned; behind the verb */
    uint32_t word_count;
    char host[CTL_HOST_MAX];
    uint16_t port;
    bool has_host, has_port, has_scheme;     /* the user gave them */
    const char *socket_path;                 /* NULL: TCP */
    char *user, *password;                   /* owned; NULL: none */
    char *url_login;                         /* owned; only for options.c */
    char *sentinel_user, *sentinel_password; /* owned; only of a source */
    const char *ring_path; /* the ring file that gave the password, or NULL */
    bool is_password_for_tls;         /* that file has a TLS port */
    const char *ring;                 /* of --ring or KULA_RING; NULL: none */
    struct authority *ring_authority; /* owned; what `tls` has from that file */
    char *ring_ca_file;               /* likewise */
    char *ring_digest;                /* owned; of `ring`, once it is read */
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
    bool skips_indexes;               /* import, export */
    bool keeps_users, replaces_users; /* restore; the first is the default */
    bool is_relayed;                  /* backup: see relay.h */
    bool is_functions_only;           /* of a relayed backup */
    enum ctl_method method;           /* import, export */
    int64_t target_version; /* export: 100 * major + minor; 0: not given */
    const char **names;     /* owned; init: each --name */
    uint32_t name_count;
    const char *kubernetes;      /* init; NULL: not given */
    const char *address, *into;  /* join; NULL: not given */
    bool is_cache, is_finishing; /* init; rekey */
    bool is_restarting;          /* deploy */
    bool is_json, has_color;
};

/*
 * X(name, function, has_dry_run). The function gets what was asked and returns
 * the exit code. The verb's syntax and help are its entries in the manual
 * (manual.h).
 */
#define CTL_VERBS(X)                                                           \
    X("init", init_run, false)                                                 \
    X("join", join_run, false)                                                 \
    X("deploy", deploy_run, true)                                              \
    X("adduser", adduser_run, false)                                           \
    X("rekey", rekey_run, false)                                               \
    X("status", status_run, false)                                             \
    X("ready", ready_run, false)                                               \
    X("ring", ring_run, false)                                                 \
    X("nodes", nodes_run, false)                                               \
    X("hints", hints_run, false)                                               \
    X("repair", repair_run, false)                                             \
    X("prefixes", prefixes_run, false)                                         \
    X("colocate", colocate_run, false)                                         \
    X("disk", disk_run, false)                                                 \
    X("latency", latency_run, false)                                           \
    X("slowlog", slowlog_run, false)                                           \
    X("clients", clients_run, false)                                           \
    X("top", top_run, false)                                                   \
    X("memory", memory_run, false)                                             \
    X("leave", change_run, true)                                               \
    X("remove", change_run, true)                                              \
    X("replace", change_run, true)                                             \
    X("weight", change_run, true)                                              \
    X("replicas", change_run, true)                                            \
    X("rebalance", change_run, true)                                           \
    X("promote", change_run, true)                                             \
    X("retire", change_run, true)                                              \
    X("primaries", primaries_run, false)                                       \
    X("jobs", jobs_run, true)                                                  \
    X("config", config_run, false)                                             \
    X("events", events_run, false)                                             \
    X("autoscale", autoscale_run, false)                                       \
    X("safe-to-stop", safe_to_stop_run, false)                                 \
    X("upgrade", upgrade_run, true)                                            \
    X("backup", backup_run, false)                                             \
    X("restore", restore_run, true)                                            \
    X("import", import_run, true)                                              \
    X("export", export_run, false)                                             \
    X("compare", compare_run, false)                                           \
    X("log", log_run, false)                                                   \
    X("demo", demo_run, false)                                                 \
    X("version", version_run, false)                                           \
    X("help", help_run, false)

struct ctl_verb {
    const char *name;
    int (*run)(struct ctl *ctl);
    bool has_dry_run;
};

#define X(name, run, has_dry_run) int run(struct ctl *ctl);
CTL_VERBS(X)
#undef X

/* Returns NULL after reporting a usage error with a suggestion. */
const struct ctl_verb *ctl_find_verb(const struct ctl *ctl, const char *name);
/* Says what went wrong, in the form that was asked for; returns `code`. */
int ctl_fail(const struct ctl *ctl, int code, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Report the verb's syntax as an error. Returns CTL_USAGE. */
int ctl_usage(const struct ctl *ctl);
/* Answer an empty command line with the overview. Returns CTL_USAGE. */
int ctl_list_verbs(void);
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
/* Return true for a URL, and for HOST:PORT unless a file has that name. */
bool options_is_address(const char *word);
/* The options for the Redis server at `url`, with its own credentials. Returns
 * false if the URL is invalid. options_deinit follows in any case. */
bool options_of_source(struct ctl *source, const struct ctl *ctl,
                       const char *url);
void options_deinit(struct ctl *ctl);

#endif
