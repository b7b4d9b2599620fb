/*
 * segment.h - looks at one segment of a log, without a server: what it holds,
 * and what of it is damaged. Pure: the bytes are the caller's.
 */
#ifndef CTL_SEGMENT_H
#define CTL_SEGMENT_H

#include "base/buf.h"
#include "storage/persist/journal_format.h"

/* Keys that have been seen, by their hashes: of 2^32 one or two are missed. */
struct key_set {
    uint64_t *hashes; /* owned; 0: free */
    size_t count, room;
};
/* False: it was there already. */
bool key_set_add(struct key_set *set, uint32_t db, struct bytes key);
void key_set_deinit(struct key_set *set);

enum segment_kind {
    SEGMENT_USED,
    SEGMENT_UNUSED,   /* made ahead; nothing was ever written to it */
    SEGMENT_HEADLESS, /* of its head so much is lost that nothing is found */
    SEGMENT_STRANGE,  /* no segment, or one that this version can't read */
};

enum damage_kind {
    DAMAGE_HEAD,    /* of the segment; it could be read all the same */
    DAMAGE_ENTRIES, /* what they said is lost */
    DAMAGE_END,     /* the same, and nothing follows: perhaps it was just being
                     * written as the process or the machine stopped */
    DAMAGE_FOOTER,  /* says again what the frames say */
};

struct damage {
    enum damage_kind kind;
    uint64_t at, bytes;
    char *known; /* owned: what was there; "": nobody knows */
};

struct segment {
    enum segment_kind kind;
    const char *why; /* SEGMENT_STRANGE */
    uint64_t id;     /* by its head; 0: it doesn't say */
    uint32_t version;
    uint64_t bytes;               /* up to the end of its last frame */
    uint64_t frames;              /* whole ones */
    uint64_t said[JOURNAL_KINDS]; /* by kind, those of groups, too */
    uint64_t senseless;        /* frames that are whole, and yet no journal */
    uint64_t keys;             /* different ones, with a value */
    bool databases[STORE_DBS]; /* those that have such keys */
    struct stamp oldest, newest;
    bool is_ended;          /* it was closed in order */
    struct damage *damages; /* owned */
    uint32_t damage_count;
};

struct segment_look {
    struct key_set *all; /* of several segments; borrowed */
    /* NULL, or called with each key that was not in `all` */
    void (*key)(void *self, uint32_t db, struct bytes key);
    void *self;
};

void segment_read(struct segment *segment, struct bytes bytes,
                  const struct segment_look *look);
void segment_deinit(struct segment *segment);

/* `key` as people can read it, in quotes; what is too long ends in dots. */
void segment_put_key(struct buf *out, struct bytes key, size_t most);

#endif
