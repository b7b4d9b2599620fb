/*
 * client.h - what commands know and change of the client that sent them.
 * Embedded in struct session; only its own worker touches it.
 */
#ifndef REDIS_COMMAND_CLIENT_H
#define REDIS_COMMAND_CLIENT_H

#include "base/buf.h"
#include "redis/command/quorum.h"
#include "redis/pubsub/hub_types.h"
#include "storage/store/store.h"

enum client_flag {
    CLIENT_MULTI = 1 << 0,      /* between MULTI and EXEC */
    CLIENT_DIRTY_EXEC = 1 << 1, /* a queued command was refused: EXECABORT */
    CLIENT_CLOSE = 1 << 2,      /* close after what is written is sent */
    CLIENT_MONITOR = 1 << 3,
    CLIENT_NO_EVICT = 1 << 4,
    CLIENT_WATCHING = CLIENT_NO_EVICT, /* of a proxy: a read after WATCH */
    CLIENT_NO_TOUCH = 1 << 5,
    CLIENT_REPLY_OFF = 1 << 6,
    CLIENT_REPLY_SKIP = 1 << 7,      /* this reply is not sent */
    CLIENT_REPLY_SKIP_NEXT = 1 << 8, /* becomes SKIP for the next command */
    CLIENT_UNIX = 1 << 9,            /* came over the unix socket */
    CLIENT_WAITING = 1 << 10,        /* a command is unfinished; input waits */
    CLIENT_REPLY_SKIPPED = 1 << 13,  /* nor that which WAITING is about */
    CLIENT_AUTHENTICATED = 1 << 11,
    CLIENT_KILLED = 1 << 12,     /* close now, unsent output is dropped */
    CLIENT_BLOCKED = 1 << 14,    /* WAITING for a key to get an element */
    CLIENT_CLUSTER = 1 << 15,    /* came over a cluster port */
    CLIENT_READONLY = 1 << 16,   /* reads of this node's copies are not MOVED */
    CLIENT_AT_REPLICA = 1 << 17, /* a cluster client that sees a replica */
    CLIENT_PIPELINED = 1 << 18,  /* it has sent several commands at once */
    CLIENT_NEEDS_ROUND = CLIENT_PIPELINED, /* of a proxy: no read lease */
    CLIENT_SENTINEL = 1 << 19,             /* came over sentinel-port */
    CLIENT_SUBSCRIBED = 1 << 20,           /* to a channel or pattern */
    CLIENT_TRACKING = 1 << 21,
    CLIENT_CONFIRMING =
        1 << 22, /* WAITING until other nodes know of a change */
    CLIENT_HAS_OUTBOX = 1 << 23, /* its command has added to the outbox */
    CLIENT_LFU = 1 << 27, /* of a proxy: its client's node has an LFU policy */
    CLIENT_MONITORED = 1 << 25,  /* likewise: that node has a monitor */
    CLIENT_RESTRICTED = 1 << 24, /* its commands are checked: acl/permit.h */
    /* The next command waits until all that are under way have ended. */
    CLIENT_BARRIER = 1 << 28,
    CLIENT_ANY_KEYS = 1 << 29, /* those under way may use undeclared keys */
    CLIENT_EVAL = 1 << 26,     /* one of those is an EVAL */
    CLIENT_PROXY = 1 << 30,    /* it is not part of a session */
};

/* CLIENT IMPORT-SOURCE ON. An enumerator cannot hold this bit. */
#define CLIENT_IMPORT_SOURCE UINT32_C(0x80000000)

struct watched {
    char *name; /* owned */
    size_t name_bytes;
    uint32_t db;
    struct watch_token token;
    struct metrics *metrics; /* that count it */
};

/* What a connection has written in a ring, for WAIT; the router's. */
enum { CLIENT_WROTE_MAX = 8 };

struct client_wrote {
    uint16_t slots[CLIENT_WROTE_MAX];
    uint8_t slot_count;
    bool is_more_slots; /* than these */
};

/* What is remembered of a cluster client, mostly by cluster_compat.c. */
struct client_redirects {
    int64_t reloaded_ms;        /* when it was last made to reload */
    int64_t first_ping_ms;      /* if opening_pings > 0 */
    uint64_t net_in, arrived;   /* bytes in all, and since the last command */
    uint16_t slot;              /* of the last MOVED */
    uint8_t repeats;            /* MOVED in a row for that slot */
    bool is_info, follows_info; /* this command is INFO; the last one was */
    bool has_sent_info, has_sent_key;
    uint8_t opening_pings; /* before its first key */
    bool is_asking;        /* the next command is not redirected */
};

enum moves_mode { MOVES_OFF, MOVES_ENDPOINT, MOVES_NO_ENDPOINT };

/* CLIENT MAINT_NOTIFICATIONS. */
struct client_moves {
    uint8_t mode; /* enum moves_mode */
    bool is_told; /* MOVING was sent, at told_ms */
    int64_t told_ms;
};

/* Why a client has given up on its commands: coord/queue/abandoned.h. */
enum late_cause { LATE_NONE, LATE_SUSPENSION, LATE_NO_QUORUM };

struct lateness {
    enum late_cause cause;
    int64_t arrived_ms; /* monotonic; when its last command did */
};

/* Hashes of the keys that late commands have met. */
struct late_keys {
    struct buf written, spared;
};

/* What a spared key adds to the reply of KULA.LATE_DEL. A deleted one adds 1.
 */
#define LATE_DEL_SPARED (INT64_C(1) << 32)

/* How a node without a quorum sends an application to another node. */
enum dismissal {
    DISMISS_NONE,
    DISMISS_IF_REFUSED, /* close instead of sending a quorum error */
    DISMISS_NOW,        /* close the socket, and treat its input as late */
};

/* KULA.VIEW. A client with VIEW_PART stands for one that asks all nodes. */
enum client_view { VIEW_DEFAULT, VIEW_NODE, VIEW_RING, VIEW_PART };

struct client_queue;
struct multi_state;
struct seen_siblings;
struct sentinel_client;
struct subscriber;
struct user;

struct client {
    uint64_t id;
    uint32_t flags; /* enum client_flag */
    uint32_t db;
    uint64_t users_generation; /* when `user` was looked up: acl/login.h */
    struct user *user;     /* a reference; NULL: an unchanged default user. A
                              proxy's is valid only with CLIENT_RESTRICTED. */
    bool awaits_user;      /* its certificate names one that may yet arrive */
    uint8_t proto;         /* 2 or 3 */
    bool takes_redirects;  /* CLIENT CAPA redirect */
    bool sees_roles;       /* came over role-port */
    uint32_t password_tag; /* of the requirepass at its login; 0: none */
    char *name;            /* owned; NULL: none */
    char *lib_name, *lib_version;          /* owned; NULL: none */
    char address[112], local_address[112]; /* "ip:port", "[v6]:port", path:0 */
    int fd;                                /* for CLIENT LIST only */
    int64_t created_ms, last_ms;           /* monotonic */
    const struct cmd_spec *last_command;   /* for CLIENT LIST */
    struct multi_state *multi;             /* owned; NULL outside MULTI */
    const struct multi_state *running;     /* EXEC's, while it runs */
    struct watched *watched;               /* owned array */
    uint32_t watched_count;
    bool has_failed_watch; /* so its EXEC cannot succeed */
    bool has_weak_read;    /* without a quorum, after WATCH: EXEC is refused */
    struct client_queue *ops;  /* the router's; NULL: nothing is under way */
    uint32_t op_count;         /* the commands in it */
    bool may_send_more;        /* none of them counts against admission */
    size_t op_bytes;           /* of their arguments and replies */
    size_t op_largest;         /* reply lately */
    uint64_t net_in_when_idle; /* when its last queue ended */
    struct client_wrote wrote;
    struct lateness late;
    struct late_keys late_keys;
    struct seen_siblings *seen_siblings; /* owned; NULL until needed */
    bool is_bundling;  /* its next commands must take effect at one instant */
    bool is_unordered; /* it has chosen `pipeline-order none` for itself */
    struct quorum quorum;          /* KULA.QUORUM: what it says itself */
    struct subscriber *subscriber; /* subscriber.h; NULL: never needed */
    struct hub_client in_hub;
    /* kept up to date by the session, for CLIENT LIST and INFO */
    size_t query_used, query_room, out_used, out_room;
    uint64_t net_in, net_out, commands;
    struct client_redirects redirects;
    struct client_moves moves;
    struct sentinel_client *sentinel; /* sentinel/sentinel.h; or NULL */
    uint64_t attempt_ticks;           /* spent on its blocking command */
    uint8_t view;                     /* enum client_view */
    uint8_t dismissal;                /* enum dismissal */
};

void client_init(struct client *client, uint64_t id, int64_t now_ms);
void client_deinit(struct client *client);

/* Return true if CLIENT SETINFO has named this library. Only the start of the
 * name counts, because frameworks append their own. */
bool client_uses_library(const struct client *client, const char *name);

/* Return the host of "ip:port" or "[v6]:port". */
struct bytes client_host(const char *address);
/* Return the host at which this client can reach a node that announces `host`.
 * A node that announces nothing or loopback is on this machine, so a client
 * from elsewhere gets the address that it has connected to. */
struct bytes client_route(const struct client *client, const char *host);

#endif
