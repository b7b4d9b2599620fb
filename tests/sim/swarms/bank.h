/*
 * bank.h - clients that run transactions, and the oracles for them.
 *
 * An account is a hash. A transfer changes the balances of two accounts and
 * leaves an entry in each, by MULTI, by WATCH, or by a script. Other clients
 * audit the accounts, move tokens between lists, and read keys one by one.
 *
 *  1. Each balance is the sum of its account's entries: no update is lost.
 *  2. An acknowledged transfer has both entries, and a refused one has neither.
 *     One of unknown outcome has both or neither.
 *  3. An audit sees all or nothing of a transfer.
 *  4. No token is duplicated or lost.
 *  5. A plain read that sees a transaction is followed by reads that see it
 * too.
 *  6. Without faults there is no error, and no command waits for long.
 *
 * availability.h applies too. Transfers that change balances are conditional,
 * so they never run on a fork and have no exemption. A mergeable transfer only
 * writes its two entries. If it was on a fork, spans sets and has an unknown
 * outcome, it may leave one. A read on a fork is exempt from 3 and 5.
 *
 * A job counts as on a fork if, while it runs, its node or one connected to
 * that routes one of the job's keys to a fork.
 */
#ifndef SIM_BANK_H
#define SIM_BANK_H

#include "sim/check.h"

struct bank_config {
    uint32_t nodes, clients, accounts;
    uint32_t db;
    bool has_faults, has_only_crashes, has_one_list, is_strict, is_noisy;
    bool aims_at_commits;
    struct availability *availability; /* may be NULL */
};

struct bank_totals {
    uint64_t done, refused, unknown, forked;
};

struct bank;

/* Create the tokens, and start the clients. The ring must be up. */
struct bank *bank_open(struct sim *sim, const struct bank_config *config,
                       struct verdict *verdict);
/* Let each client finish its job and one more. */
void bank_close(struct bank *bank);
bool bank_is_idle(const struct bank *bank);
/* Check what the ring holds, once it is quiet. Frees the bank. */
void bank_end(struct bank *bank, struct bank_totals *totals);

#endif
