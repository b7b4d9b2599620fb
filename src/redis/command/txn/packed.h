/*
 * packed.h - a transaction as one command with keys of its own (KULA.EXEC), so
 * that it can be sent, kept and run as a whole like any other:
 *
 *     kula.exec databases watched {database key token}
 *               commands {how many arguments, argument ...}
 *
 * Numbers are decimal text. A watched key's database has a bit inserted at
 * value 16, which is set if the key was absent. `databases` is their number at
 * the client's node. With 0, the receiver's number applies. Clients can't send
 * it.
 */
#ifndef REDIS_COMMAND_TXN_PACKED_H
#define REDIS_COMMAND_TXN_PACKED_H

#include "redis/command/key_locks.h"

enum packed_kind {
    PACKED_WHOLE, /* has keys, and nothing that looks beyond them */
    PACKED_HERE,  /* no keys at all */
    PACKED_MIXED, /* commands over all keys, or that change the client */
};

/* Return true if a command without keys can run on any node, with slots locked.
 */
bool packed_is_harmless(const struct cmd_spec *spec);
/* Return true if the command has no effect, and reads only keys that it names.
 */
bool packed_only_reads(const struct cmd_spec *spec);
/* What the client has queued, which is neither tainted nor empty of MULTI. */
enum packed_kind packed_kind(const struct client *client);
uint32_t packed_count(const struct client *client); /* queued commands */
/* Command `at`, borrowed until the queue is freed. */
const struct bytes *packed_at(const struct client *client, uint32_t at,
                              const struct cmd_spec **spec,
                              uint32_t *arg_count);

/* Pack the queue of the call's client. The arguments borrow from that queue and
 * from *numbers. Both are the caller's to free with mem_free. */
struct bytes *packed_make(const struct cmd_call *call, uint32_t *arg_count,
                          char **numbers);
/* The client is out of MULTI; its database is what the last SELECT said. */
void packed_leave(const struct cmd_call *call);
/* Return the database of the commands that follow this one. */
uint32_t packed_db_after(const struct cmd_call *call,
                         const struct named_command *command);

/* Reads a KULA.EXEC: first its watched keys, then its commands. */
struct packed_reader {
    const struct cmd_call *call;
    uint32_t watched_at, watched_left, command_at, command_count, commands_left;
    uint32_t db;
    uint16_t db_count; /* for the calls of its commands */
};

/* Return false if it is malformed. */
bool packed_open(struct packed_reader *reader, const struct cmd_call *call);
bool packed_next_watched(struct packed_reader *reader, struct store_key *key,
                         struct watch_token *token);
bool packed_next_command(struct packed_reader *reader,
                         struct named_command *command);

/* Count the errors among the replies of a KULA.EXEC's commands. With
 * `is_mixed`, those that ran as the client have counted their own. */
void packed_count_errors(const struct cmd_call *call, struct bytes reply,
                         bool is_mixed);

void packed_run(struct cmd_call *call);
bool packed_locate(struct cmd_call *call);
/* A transaction is mergeable if it watches no key and all its writes are. */
write_classifier packed_classify;
/* Return true if one of its commands has cmd_spec.is_claim. With WATCH it is
 * conditional anyway, and the result is false. */
bool packed_has_claim(const struct cmd_call *call);

#endif
