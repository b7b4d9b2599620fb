/*
 * choices.h - the names that a directive of a fixed set of words may have.
 *
 * X(SET, "name", ...) in the order of the indexes that settings_int gives,
 * which is also Redis's order in its message, but for those with a text of
 * their own (SETTING_LISTED).
 */
#ifndef CONFIG_CHOICES_H
#define CONFIG_CHOICES_H

/* The order of enum store_policy. */
#define SETTING_CHOICES(X)                                                     \
    X(POLICY, "noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random",    \
      "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",       \
      "allkeys-lrm", "volatile-lrm")                                           \
    X(SUPERVISED, "upstart", "systemd", "auto", "no")                          \
    X(LOGLEVEL, "debug", "verbose", "notice", "warning", "nothing")            \
    X(SYSLOG, "user", "local0", "local1", "local2", "local3", "local4",        \
      "local5", "local6", "local7")                                            \
    X(OOM_SCORE, "no", "yes", "relative", "absolute")                          \
    X(PROTECTED, "no", "yes", "local")                                         \
    X(SHUTDOWN, "default", "save", "nosave", "now", "force")                   \
    X(APPENDFSYNC, "everysec", "always", "no")                                 \
    X(SANITIZE, "no", "yes", "clients")                                        \
    X(ACL_PUBSUB, "allchannels", "resetchannels")                              \
    X(DISKLESS_LOAD, "disabled", "on-empty-db", "swapdb")                      \
    X(PROPAGATION, "ignore", "panic", "panic-on-replicas")                     \
    X(ENDPOINT, "ip", "hostname", "unknown-endpoint")                          \
    X(AUTH_CLIENTS, "no", "yes", "optional")                                   \
    X(CERT_USER, "off", "cn")                                                  \
    X(RDB_VERSION, "strict", "relaxed")                                        \
    X(LOG_FORMAT, "legacy", "logfmt")                                          \
    X(LOG_TIME, "legacy", "iso8601", "milliseconds")                           \
    X(UNKNOWN, "stop", "warn")                                                 \
    X(QUORUM, "sloppy", "strict")                                              \
    X(SLOPPY, "majority")                                                      \
    X(CONFLICT, "lww", "siblings")                                             \
    X(CONDITIONAL, "auto", "safe", "available")                                \
    X(SCOPE, "all", "local", "each")                                           \
    X(SPANNING, "run", "refuse")                                               \
    X(DATABASES, "none", "0", "1", "2", "3", "4", "5", "6", "7", "8", "9",     \
      "10", "11", "12", "13", "14", "15")                                      \
    X(RING_ROLE, "member", "spare")                                            \
    X(PLANNED_MOVES, "auto", "yes", "no")                                      \
    X(SEARCH, "auto", "yes", "no")                                             \
    X(AUTOSCALE, "no", "yes", "dry-run")                                       \
    X(SERVER_VIEW, "node", "ring")                                             \
    X(DISCONNECT, "none", "blocking", "all")                                   \
    X(ORDER, "loose", "strict", "none")

enum supervised_mode {
    SUPERVISED_UPSTART,
    SUPERVISED_SYSTEMD,
    SUPERVISED_AUTO,
    SUPERVISED_NO,
};

enum oom_score_mode {
    OOM_SCORE_NO,
    OOM_SCORE_YES, /* the same as relative */
    OOM_SCORE_RELATIVE,
    OOM_SCORE_ABSOLUTE,
};

/* enable-debug-command, enable-module-command, enable-protected-configs */
enum protected_mode {
    PROTECTED_NO,
    PROTECTED_YES,
    PROTECTED_LOCAL, /* to clients over loopback and the unix socket */
};

/* tls-cluster. OPTIONAL uses TLS with every node that supports it. */
enum bus_tls { BUS_TLS_NO, BUS_TLS_YES, BUS_TLS_OPTIONAL };

/* tls-auth-clients-user */
enum cert_user_choice { CERT_USER_OFF, CERT_USER_COMMON_NAME };

/* acl-pubsub-default */
enum pubsub_choice { PUBSUB_ALL_CHANNELS, PUBSUB_RESET_CHANNELS };

enum fsync_choice { FSYNC_EVERYSEC, FSYNC_ALWAYS, FSYNC_NO }; /* appendfsync */

/* Bits of shutdown-on-sigint, shutdown-on-sigterm; 0: default. */
enum shutdown_bit {
    SHUTDOWN_SAVE = 1 << 0,
    SHUTDOWN_NOSAVE = 1 << 1,
    SHUTDOWN_NOW = 1 << 2,
    SHUTDOWN_FORCE = 1 << 3,
};

/* syslog-facility: user, then local0 to local7 in a row. */
enum syslog_choice { SYSLOG_USER, SYSLOG_LOCAL0 };

enum unknown_choice { UNKNOWN_STOP, UNKNOWN_WARN };

/* quorum-mode: may stand-ins count for W? */
enum quorum_choice { QUORUM_SLOPPY, QUORUM_STRICT };

/* conflict-policy */
enum conflict_choice { CONFLICT_LWW, CONFLICT_SIBLINGS };

/* sloppy-quorum is a number of nodes, or this. */
enum { SLOPPY_MAJORITY = -1 };

/* conditional-writes: whether they need a full tenure in sloppy mode. */
enum conditional_choice {
    CONDITIONAL_AUTO,
    CONDITIONAL_SAFE,
    CONDITIONAL_AVAILABLE,
};

/* exec-spanning: MULTI and its like over the slots of several nodes */
enum spanning_choice { SPANNING_RUN, SPANNING_REFUSE };

/* server-view: what MONITOR, CLIENT LIST and their like cover */
enum server_view_choice { SERVER_VIEW_NODE, SERVER_VIEW_RING };

/* pipeline-order: of one client's commands on different keys */
enum order_choice { ORDER_LOOSE, ORDER_STRICT, ORDER_NONE };

/* quorum-error-disconnect: the commands whose quorum error closes a connection
 */
enum disconnect_choice { DISCONNECT_NONE, DISCONNECT_BLOCKING, DISCONNECT_ALL };

/* ring-role: a spare owns no slots until it is promoted. */
enum ring_role_choice { RING_ROLE_MEMBER, RING_ROLE_SPARE };

enum planned_moves_choice {
    PLANNED_MOVES_AUTO,
    PLANNED_MOVES_YES,
    PLANNED_MOVES_NO,
};

enum search_choice { SEARCH_AUTO, SEARCH_YES, SEARCH_NO };

enum autoscale_choice { AUTOSCALE_NO, AUTOSCALE_YES, AUTOSCALE_DRY_RUN };

#endif
