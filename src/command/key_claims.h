/*
 * key_claims.h - let a command read keys that its arguments do not name, as the
 * BY and GET patterns of SORT do.
 *
 * The handler claims each such key before reading it. If a claim is refused, it
 * carries on as if the key were absent, to find the other keys that it needs,
 * and then stops without changing anything. The command runs again with them:
 *
 *     single node   the dispatcher also locks their slots
 *     EXEC there    every slot is locked already, so no claim is refused
 *     ring          the coordinator sends an internal command that names them
 *
 * That command is "NAME argument... key... count": the client's arguments, the
 * claimed keys, and their number. To ask for keys, it replies with
 * KEY_CLAIMS_REPLY and every name claimed, each as wire_put_bytes() writes it.
 * No client sees that reply.
 */
#ifndef COMMAND_KEY_CLAIMS_H
#define COMMAND_KEY_CLAIMS_H

#include "command/command.h"

#define KEY_CLAIMS_REPLY BYTES_LIT("?") /* begins no RESP reply */

struct key_claims {
    struct cmd_call *call;
    struct store_key *declared; /* in a ring: call->keys, sorted */
    struct buf names;           /* in a ring: every claim so far */
    int64_t name_count;
    bool is_refused, is_too_large, has_failed;
    bool is_unreadable; /* a value could not be read from disk */
    bool is_finished;   /* later claims only repeat granted ones */
};

/* Return the internal command if this call may claim keys, else NULL. */
static inline const char *
key_claims_command(const struct cmd_spec *spec, const struct bytes *args,
                   uint32_t count)
{
    return spec->claims_keys != NULL ? spec->claims_keys(args, count) : NULL;
}

/* Return how many arguments of an internal command are the client's. */
uint32_t key_claims_own_args(const struct bytes *args, uint32_t count);

void key_claims_init(struct key_claims *claims, struct cmd_call *call);
void key_claims_deinit(struct key_claims *claims);
/* Return true if the key may be read now. */
bool key_claims_add(struct key_claims *claims, const struct store_key *key);
/* Return true if every claim was granted. Otherwise the handler must return
 * without a reply or a change. */
bool key_claims_finish(struct key_claims *claims);

/* Withdraw the claims, because the handler has replied with an error. */
void key_claims_cancel(struct key_claims *claims);

#endif
