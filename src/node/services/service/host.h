/*
 * host.h - what the server or the simulator gives a node: its configuration,
 * and the effects that it can cause.
 */
#ifndef NODE_SERVICES_SERVICE_HOST_H
#define NODE_SERVICES_SERVICE_HOST_H

#include "bus/link.h"
#include "cluster/member/member.h"
#include "session/session.h"

struct errand;
struct node;
struct user_list;
struct worker;
struct message; /* owned by whoever holds it; freed by worker_deliver */

/* Small files that a node keeps in its data directory. */
enum node_file {
    NODE_FILE_MEMBERS, /* what member_effects.save gave */
    NODE_FILE_CEILING, /* 8 bytes: a stamp above all that were minted */
    NODE_FILE_STOPPED, /* the record of a clean stop: restart.c */
    NODE_FILE_CATALOG, /* member/catalog.h */
    NODE_FILE_LEAD,    /* 8 bytes: how far stamps may be ahead, in ms */
    NODE_FILE_DEBTS,   /* who may lack a message: redis/pubsub/debts.c */
    NODE_FILES
};

/* Bytes of the log from `place` on (log/log.h) that a worker wants. */
struct value_read {
    struct value_read *next; /* whoever carries it out */
    uint64_t place;
    uint32_t bytes;
    char *out; /* room for so many */
};

/* What a worker may ask of the loop; called during events. */
struct node_effects {
    /* hands `message` to worker `to`'s thread (its bounded inbox); false if
     * the inbox is full or gone: the caller keeps the message */
    bool (*post)(void *self, uint32_t from, uint32_t to,
                 struct message *message);
    /* a session's state changed outside its own input event (killed, finished
     * by a message, unpaused): look at it again in this turn */
    void (*wake)(void *self, uint32_t worker, struct session *session);
    /* Return true if the session's peer has closed, even if input is unread.
     * May be NULL. */
    bool (*has_hung_up)(const struct session *session);
    /* Return when the process last resumed from a suspension, or 0. Any worker.
     * May be NULL. */
    int64_t (*resumed_ms)(void *self);
    /* end the process now; see worker_stop */
    void (*shutdown)(void *self);
    /* CONFIG REWRITE; NULL or an error text (static) */
    const char *(*config_rewrite)(void *self);
    /* Read or replace the aclfile; NULL or a static reason. May be NULL. */
    const char *(*read_acl_file)(void *self, struct buf *text);
    const char *(*write_acl_file)(void *self, struct bytes text);
    /* why what CONFIG SET has put into the settings can't be taken (static), or
     * NULL; may be NULL itself */
    const char *(*config_refused)(void *self, enum setting id);
    /* log file, level, limits: a directive that the loop carries out changed */
    void (*config_changed)(void *self, enum setting id);
    /* ---- the bus; may all be NULL where node_config.ring is NULL ---- */
    /* opens a connection for this link (an address or a name): later one of
     * worker_bus_connected, worker_bus_closed, never during this call; soon: it
     * is not dialled again before */
    void (*bus_connect)(void *self, uint32_t worker, struct link *link,
                        const char *host, uint16_t port);
    /* the link has output, or is BROKEN: look at it before this turn ends */
    void (*bus_wake)(void *self, uint32_t worker, struct link *link);
    /* writes one of the node's small files durably, before it returns; false:
     * it could not, and the file is what it was */
    bool (*save)(void *self, enum node_file file, struct bytes bytes);
    /* node_save() is to be called soon, by no worker; never during this call */
    void (*save_soon)(void *self);
    /* member_effects.save_later, for NODE_FILE_MEMBERS; may be NULL */
    void (*save_members_later)(void *self, struct bytes bytes);
    /* Any thread: read a positive clock that also runs during a suspend. */
    int64_t (*lease_clock_ms)(void *self);
    void (*random)(void *self, void *out, size_t size); /* for nonces */
    void (*log)(void *self, const char *line);
    /* later worker_fetched, never during this call; NULL: values are read by
     * who asks for them */
    void (*read)(void *self, uint32_t worker, struct value_read *read);
    /* log_wants_thread(): the log's thread is to look again; may be NULL */
    void (*log_kick)(void *self);
    /* Worker 0, if log_facts.can_open: the temporary log of
     * node/storage/save.h. */
    bool (*open_save_log)(void *self);
    void (*close_save_log)(void *self);
    /* Rename an outdated dump.rdb; one call at a time. May be NULL. */
    void (*retire_rdb)(void *self);
    /* For backup/backup.h, with its own `self`. May be NULL. */
    const struct backup_files *backup;
    void *backup_self;
    /* Worker 0: look up a seed's name. If it returns true, worker_seed_resolved
     * follows in a later turn. NULL: names go to bus_connect unresolved. */
    bool (*resolve_seed)(void *self, uint32_t seed, const char *host);
    /* Mark the data directory so that only a release that supports this feature
     * level opens it. May be NULL. */
    void (*require_level)(void *self, uint32_t level);
    /* Worker 0: run a scaling hook, as in os/process/hook.h. Both may be NULL.
     */
    void (*hook_start)(void *self, const char *command, struct bytes input,
                       int64_t timeout_ms);
    const char *(*hook_poll)(void *self);
    /* Any worker: MIGRATE's connections, as in os/net/errand.h. May be NULL. */
    struct errand *(*errand_start)(struct exchange *exchange);
    bool (*errand_poll)(struct errand *errand, struct exchange *out);
    void (*errand_release)(struct errand *errand);
    void *self;
};

/* What a node needs to be one of a ring; borrowed until node_new returns. */
struct node_ring {
    struct member_config member;
    struct link_ring link;
    struct stamp ceiling; /* NODE_FILE_CEILING of the last run */
    uint64_t lead_ms;     /* NODE_FILE_LEAD; 0 without one */
    struct bytes stopped; /* NODE_FILE_STOPPED; may be empty */
    struct bytes debts;   /* NODE_FILE_DEBTS; likewise */
    int64_t now_ms;       /* monotonic, when node_new is called */
    int64_t repair_ms;    /* between rounds of anti-entropy; 0: 2 s */
    bool joins_copies;    /* see sets_config */
};

enum { NODE_NAME_BYTES = 16 };

struct node_config {
    struct settings *settings; /* borrowed, outlives the node */
    uint32_t worker_count;     /* 1 .. 64 */
    struct store_config store;
    const struct node_ring *ring;  /* NULL: alone for ever, no bus */
    struct bytes catalog;          /* NODE_FILE_CATALOG; may be empty */
    const struct user_list *users; /* those of its files; may be NULL */
    uint8_t name[NODE_NAME_BYTES]; /* its id; needed with `users` */
    struct node_effects effects;
};

struct open_info {
    int fd;           /* for CLIENT LIST */
    bool is_cluster;  /* came over cluster-client-port */
    bool is_replica;  /* came over cluster-replica-port */
    bool is_sentinel; /* came over sentinel-port */
    bool is_role;     /* came over role-port */
    bool is_unix;
    bool is_loopback;                    /* protected mode lets these in */
    const char *address, *local_address; /* "ip:port" */
    const char *common_name; /* of a verified certificate; may be NULL */
};

#endif
