/*
 * link.h - one connection of one worker to one peer: bytes in, frames out.
 *
 * Sans I/O. Whoever opened the connection is its caller, the other side the
 * answerer; frames go both ways. Nothing is acted on before both sides have
 * proved that they know the ring's secret:
 *
 *   caller                                   answerer
 *     HELLO {versions, ring name, my id, your id if known, nonce, life} -->
 *     <-- CHALLENGE {version, my id, nonce, life, proof over both nonces}
 *     PROOF {proof over both nonces, the other role} -->
 *     <-- WELCOME {}, or REFUSED {code, reason} from either at any step
 *
 * A proof is HMAC-SHA256 (RFC 2104) with the ring's secret over role, versions,
 * ring name, both ids, nonces and lives. Without a secret (loopback only) the
 * keys are those of link_keys. src/bus/README has it to the byte.
 *
 *   NEW -> GREETING -> OPEN -> BROKEN
 */
#ifndef BUS_LINK_H
#define BUS_LINK_H

#include "base/lock.h"
#include "base/node_id.h"
#include "base/slice_queue.h"
#include "base/timing.h"
#include "bus/frame.h"
#include "bus/skip.h"

enum {
    LINK_NONCE_BYTES = 32,
    LINK_SECRET_MAX = 1024,
    LINK_SEED_BYTES = 32,
    LINK_ENDS_BYTES = 36,
    LINK_RING_NAME_MAX = 64,
    LINK_REPLICAS_MAX = 1000,
    LINK_REASON_MAX = 200,
    LINK_CLOCK_MS = 500,      /* between pings on a link in use, for what the
                               * PONG says of the clocks */
    LINK_ASKED_MS = 5000,     /* how long after a question an answer may
                               * still be awaited, for all that a link knows */
    LINK_OUT_SOFT = 4 << 20,  /* unsent bytes at which clients are held back */
    LINK_OUT_HARD = 64 << 20, /* (above one frame) at which the link breaks */
    LINK_LARGE = 1 << 20,     /* a frame that takes its time: */
    LINK_LARGE_PER_MS = 16 * 1024, /* bytes */
};

/* Without a ring secret, `secret` is the requirepass that a node started with,
 * so it can differ between members. Either of these keys is then accepted too.
 */
struct link_keys {
    struct lock lock;
    uint8_t seed[LINK_SEED_BYTES]; /* the ring's hash seed, for members */
    char password[64]; /* hash of the requirepass in force, for new nodes */
};

/* Who has the other end of a link on loopback. A stranger is any process that
 * is not known to run under this node's account. Without a ring secret it must
 * prove the seed, because the other keys may be empty, revoked or guessable.
 * The loop fills this in before the handshake gets input. */
struct link_party {
    bool is_checked, is_stranger;
    bool has_other_account;        /* it is a stranger on this machine */
    uint8_t ends[LINK_ENDS_BYTES]; /* of a stranger's connection, or zeros */
};

/* What both sides of a ring agree on. Borrowed, outlives the links. */
struct link_ring {
    char name[LINK_RING_NAME_MAX + 1];
    char replicas[LINK_REPLICAS_MAX + 1]; /* the setting, in order */
    _Atomic bool has_agreed_replicas;     /* which override the setting */
    uint8_t secret[LINK_SECRET_MAX];
    uint32_t secret_bytes;
    bool lacks_secret;       /* no ring secret is configured */
    bool is_loopback;        /* the bus listens and is announced only there */
    struct link_keys *keys;  /* NULL if it has a ring secret */
    struct secrets *secrets; /* bus/secrets.h; NULL: `secret` cannot change */
    struct node_id self;
    struct node_life life; /* of this process */
    int64_t started_ms; /* monotonic, of this process; 0: peers are not told */
};

enum link_state { LINK_NEW, LINK_GREETING, LINK_OPEN, LINK_BROKEN };

enum link_refusal { /* in REFUSED; LINK_REASON_* texts are for the log */
                    LINK_REFUSED_NONE,
                    LINK_REFUSED_RING,     /* another ring's name */
                    LINK_REFUSED_SECRET,   /* a wrong proof */
                    LINK_REFUSED_VERSION,  /* no version in common */
                    LINK_REFUSED_SELF,     /* the two ids are equal: a copied
                                            * data directory, or myself */
                    LINK_REFUSED_ID,       /* not the node that was meant */
                    LINK_REFUSED_FORMAT,   /* not a handshake of ours */
                    LINK_REFUSED_TIME,     /* greeting took too long */
                    LINK_REFUSED_TWIN,     /* another node has your id */
                    LINK_REFUSED_YIELDS,   /* another node has mine */
                    LINK_REFUSED_REPLICAS, /* another number of copies */
};

/* Of the change to TLS. Output is held while SENT or AGREED. */
enum link_switch {
    LINK_SWITCH_NONE,
    LINK_SWITCH_OFFERED, /* caller: TLS_OFFER is written */
    LINK_SWITCH_SENT,    /* answerer: TLS_SWITCH is written */
    LINK_SWITCH_AGREED,  /* TLS_SWITCH is written and received */
};

struct link {
    enum link_state state;
    bool is_caller;
    uint8_t version;           /* settled by the handshake */
    enum link_refusal refusal; /* why it is BROKEN, if refused */
    bool was_refused_by_peer;
    uint8_t dial_cause; /* why its connection failed; only its user reads it */
    char reason[LINK_REASON_MAX + 1]; /* for the log; "" if none */
    const struct link_ring *ring;
    struct node_id peer; /* known once OPEN; the caller may expect one */
    bool expects_peer;
    struct node_life peer_life; /* known once OPEN */
    int64_t peer_started_ms;    /* likewise; by our monotonic clock */
    uint8_t own_nonce[LINK_NONCE_BYTES], peer_nonce[LINK_NONCE_BYTES];
    uint64_t peer_secret; /* its last secrets_fingerprint(), or 0 */
    struct link_party party;

    uint8_t versions[2]; /* lowest and highest that HELLO offered */
    bool is_challenged;  /* caller: PROOF is written */
    struct buf in;       /* the start of an unfinished frame */
    struct skip skip;    /* of the rest of that frame */
    struct buf out;      /* to be sent */
    size_t out_at;
    struct slice_queue slices; /* the rest of the output */
    /* During on_frame: the block that has the frame, or NULL. */
    struct shared_block *in_block;
    size_t handed_over;  /* set by the loop: unsent bytes of link_hand_over */
    uint64_t sent_bytes; /* its user may take the count, and reset it */
    bool accepts_tls;    /* set by the loop: TLS_OFFER is to be accepted */
    enum link_switch tls_switch;
    size_t plain_unsent; /* output up to and including TLS_SWITCH */
    size_t out_largest;  /* frame since all was sent */
    size_t out_peak;     /* of out.used, since the last tick */
    int64_t grace_ms; /* added to the limits on silence and on the handshake */
    int64_t patient_ms; /* monotonic: until then the peer may be busy with what
                         * it was sent, and silence says nothing */
    size_t batch;       /* where in `out` the batch begins that is not ended */
    uint32_t batch_parts;  /* in it; 0: there is none */
    int64_t batch_wall_ms; /* its wall time, and so its parts' */
    int64_t opened_ms;     /* monotonic: NEW or GREETING since */
    int64_t heard_ms;      /* monotonic: the last bytes came */
    int64_t asked_ms;      /* the oldest thing that wants a sign of life,
                            * 0: nothing is awaited */
    int64_t busy_ms;       /* the last BUSY frame came; 0: none has */
    bool is_excused;       /* link_excuse has no effect until the next sign */
    uint64_t signs;        /* of life, so far: frames but PINGs. Who only asks
                            * may not hear us */
    int64_t sent_ms;       /* the last frame was written */
    int64_t round_trip_ms; /* the shortest seen, rounded up; 0: none yet */
    int64_t pinged_ms;     /* the last PING was */
    uint64_t ponged_id;    /* of the last PONG; for link_ping's caller */
    int64_t last_ask_ms;   /* the last link_end(is_asking); 0: none */
    int64_t skew_ms;       /* smallest (our wall - frame's wall) so far:
                            * clock difference plus best delay */
    bool has_skew;
    bool wants_clock;      /* something whose age counts came since the PING */
    int64_t skew_eased_ms; /* monotonic: skew_ms last rose by itself */
    int64_t peer_wall_ms;  /* wall time of the last frame heard */
    int64_t own_wall_ms;   /* our wall less our monotonic time then */
    void *owner;           /* node/links/bus.c: which peer this is */
    void *coord_data;      /* coord/coord.h: what is under way on it */
    void *loop_data;       /* the loop's own: descriptor, lists */
};

/* nonce: 32 random bytes from the caller. expected: NULL if any will do. */
void link_init(struct link *link, const struct link_ring *ring, bool is_caller,
               const struct node_id *expected,
               const uint8_t nonce[LINK_NONCE_BYTES], int64_t now_ms);
void link_deinit(struct link *link);
/* A caller's connection stands: sends HELLO. */
void link_start(struct link *link, int64_t now_ms, int64_t wall_ms);

/*
 * Feeds bytes; on_frame is called for each whole frame of an OPEN link that
 * the link does not deal with itself (handshake, PING, PONG and PROGRESS).
 * Frames of unknown types are skipped. A frame's payload is borrowed until
 * on_frame returns. on_frame may write to the link, and may call link_break.
 * After the handshake on_open is called once. A bad frame breaks the link.
 */
struct link_events {
    void (*on_open)(void *self, struct link *link);
    void (*on_frame)(void *self, struct link *link, const struct frame *frame);
    /* these parts of a batch come next; 0 of them: they have come, their bytes
     * are not to be looked at any more */
    void (*on_batch)(void *self, struct link *link, const struct frame *parts,
                     uint32_t count);
    void *self;
    /* Optional. Return false to skip a REQUEST of `size` bytes, above
     * LINK_LARGE. on_skipped then takes the place of on_frame. Both get only
     * the start of its payload. */
    bool (*admits)(void *self, const struct frame *request, size_t size);
    void (*on_skipped)(void *self, struct link *link,
                       const struct frame *request);
};
void link_input(struct link *link, const struct link_events *events,
                struct bytes bytes, int64_t now_ms, int64_t wall_ms);
/* Return what the last frame would still lack after link_input of `bytes`, or 0
 * if that is not known. Receiving it first saves a copy of the frame. */
size_t link_lacks(const struct link *link, struct bytes bytes);
/* Return where the next bytes of a large unfinished frame belong, and lower
 * *room to what fits there. link_input does not copy them. NULL: no such frame.
 */
char *link_room(struct link *link, size_t *room);

/*
 * Writing frames to an OPEN link: the payload goes to link->out between begin
 * and end. link_begin fills in wall time. What
 * coord/ writes (frame_is_batched) is gathered in batches; the order stays.
 * is_asking: an answer is expected, so silence from now on means something.
 */
size_t link_begin(struct link *link, struct frame *frame, int64_t wall_ms);
void link_end(struct link *link, size_t place, bool is_asking, int64_t now_ms);
/* The same for a payload that ends with `tail`. The link refers to its block
 * instead of copying it. */
void link_end_with(struct link *link, size_t place, struct slice tail,
                   bool is_asking, int64_t now_ms);
/* Let the peer read the frames so far without waiting for the next one. */
void link_end_batch(struct link *link);
/* A PING beyond those that the link sends itself. id: has LINK_PING_OWN. */
#define LINK_PING_OWN (UINT64_C(1) << 63)
void link_ping(struct link *link, uint64_t id, int64_t now_ms, int64_t wall_ms);
/* Every 100 ms or so: PING after silence; the handshake's time-out. */
void link_tick(struct link *link, int64_t now_ms, int64_t wall_ms);
/* Return true if the peer was heard after since_ms. If not, send it a PING,
 * unless one has left since then. */
bool link_confirm(struct link *link, int64_t since_ms, int64_t now_ms,
                  int64_t wall_ms);
/* How long the peer has owed us a sign of life, ms; 0 if it owes none. */
int64_t link_silence_ms(const struct link *link, int64_t now_ms);
/* This worker was busy, so its questions may have left late or not at all.
 * Restart the count of silence, until the peer has had a PING to answer. */
void link_excuse(struct link *link, int64_t now_ms);
/* How late a frame is, ms: its age by wall clocks less the smallest ever seen
 * on this link. 0 or more. */
int64_t link_frame_age_ms(const struct link *link, const struct frame *frame,
                          int64_t wall_ms);

/*
 * Change an open link to TLS without losing a frame. The caller offers it, as
 * often as it likes. Once link_is_switching, the loop runs the TLS handshake,
 * with the answerer as its client, and then calls link_switched.
 */
void link_offer_tls(struct link *link, int64_t now_ms, int64_t wall_ms);
static inline bool
link_is_switching(const struct link *link)
{
    return link->tls_switch == LINK_SWITCH_AGREED && link->plain_unsent == 0;
}
void link_switched(struct link *link);

/* List what is to be sent, in at most `room` pieces, and return their number.
 * link_sent follows before anything else is written. */
uint32_t link_pieces(struct link *link, struct bytes *pieces, uint32_t room);
/* Return the first piece, which is all of the output unless it has slices. */
struct bytes link_output(struct link *link);
void link_sent(struct link *link, size_t bytes);
static inline size_t
link_unsent(const struct link *link)
{
    return link->out.used - link->out_at + link->slices.bytes +
           link->handed_over;
}
/* Return true if another frame may be sent once link_output has been. */
static inline bool
link_may_interject(const struct link *link)
{
    return link->state == LINK_OPEN && link->tls_switch < LINK_SWITCH_SENT;
}
/* Move the output to `to` and `slices`, which hold no memory, and return the
 * offset of its unsent part. Call it after link_sent, if link_may_interject. */
size_t link_hand_over(struct link *link, struct buf *to,
                      struct slice_queue *slices);
/* Ends it: state BROKEN; the loop closes the connection in this turn, after
 * sending what is there (REFUSED). reason: static, or NULL. */
void link_break(struct link *link, const char *reason);
/* The same of an OPEN link, and tells the peer. reason: copied. */
void link_refuse(struct link *link, enum link_refusal refusal,
                 const char *reason, int64_t wall_ms);
const char *link_refusal_text(enum link_refusal refusal);

#endif
