/*
 * piece.h - the commands that a window has for one set.
 *
 *     each   u8 enum piece_flag | u8 database | [bytes user | bytes rights] |
 *            varint count | bytes of each argument
 *
 * A watched key takes the place of a command. Its arguments are the key, and
 * u64 token | u8 1 if it was absent.
 */
#ifndef COORD_WINDOWS_PIECE_H
#define COORD_WINDOWS_PIECE_H

#include "coord/queue/queue_item.h"
#include "coord/windows/format.h"
#include "storage/txn/ledger.h"

enum piece_flag {
    PIECE_RESP3 = 1 << 0,
    PIECE_NO_TOUCH = 1 << 1,
    PIECE_IMPORT_SOURCE = 1 << 2,
    PIECE_LFU = 1 << 3,
    PIECE_USER = 1 << 4, /* a script of a restricted user */
    PIECE_WATCH = 1 << 5,
    PIECE_PART = 1 << 6,  /* of a client's command that has several */
    PIECE_BLIND = 1 << 7, /* its client may have had OK before it runs */
};

enum { PIECE_TOKEN_BYTES = 9 };

struct piece_command {
    const struct cmd_spec *spec; /* NULL for a watched key */
    struct bytes user, rights;
    uint32_t position; /* among all commands of the piece */
    uint32_t first_arg, arg_count, first_key, key_count;
    uint8_t flags, db;
    struct ledger_access access;
    uint8_t fate;        /* enum hold_fate */
    bool is_large;       /* a read whose reply should stay out of the log */
    bool is_overwritten; /* a later sloppy write has one of its keys */
};

static inline bool
piece_may_grow(const struct cmd_spec *spec)
{
    return (spec->flags & CMD_DENYOOM) ||
           ((spec->flags & CMD_NESTS) && (spec->flags & CMD_WRITE));
}

/* Append what precedes a command's arguments. `user` may be NULL. */
void piece_begin_command(struct buf *out, const struct batch_kind *kind,
                         uint8_t flags, const struct user *user,
                         uint32_t arg_count);

/* Decode the commands in coord->windows, and make their keys those of the call.
 * Unless `chosen` is NULL, take only those. Return false if they are malformed,
 * or without memory. */
WARN_UNUSED bool piece_locate(struct coord *coord, struct cmd_call *call,
                              struct bytes commands,
                              const struct bytes *chosen);
/* Return true if a co-location rule is about to move a key that it holds. */
bool piece_has_moving_key(const struct store *store,
                          const struct ledger *ledger,
                          const struct ledger_record *piece);
/* Return the located commands. */
struct piece_command *piece_commands(const struct coord *coord,
                                     uint32_t *count);
/* Make `one`, a copy of the piece's call, that of a command. The proxy becomes
 * its client. A watched key keeps the piece's row. */
void piece_focus(struct coord *coord, struct cmd_call *one,
                 const struct cmd_call *call,
                 const struct piece_command *command);

/* Return the size of a command's values. Their slots are locked. */
size_t piece_value_bytes(const struct cmd_call *call,
                         const struct piece_command *command);

#endif
