/*
 * The versions fix the order on each key, so every constraint is known and no
 * choice can be wrong. The check replays any command whose turn has come.
 */
#include "sim/swarms/chain_history.h"

#include <stdio.h>

struct version {
    uint32_t readers; /* that are yet to be replayed */
    bool has_writer;
};

struct replay {
    struct chain_history *history;
    size_t done[CHAIN_CLIENTS_MAX];
    struct buf versions[CHAIN_KEYS_MAX];
    uint32_t current[CHAIN_KEYS_MAX];
};

static const struct chain_command *
next_of(const struct replay *replay, uint32_t client)
{
    const struct buf *list = &replay->history->commands[client];
    const struct chain_command *all = (const void *)list->data;

    return replay->done[client] < list->used / sizeof(*all)
               ? &all[replay->done[client]]
               : NULL;
}

static struct version *
version_of(struct replay *replay, uint32_t key, uint32_t number)
{
    struct buf *list = &replay->versions[key];

    while (list->used / sizeof(struct version) <= number)
        buf_must_add(list, &(struct version){0}, sizeof(struct version));
    return (struct version *)(void *)list->data + number;
}

static void
count_uses(struct replay *replay, uint32_t client)
{
    const struct chain_command *command;

    for (; (command = next_of(replay, client)) != NULL;
         replay->done[client]++) {
        for (uint32_t i = 0; i < command->key_count; i++) {
            struct version *version =
                version_of(replay, command->keys[i], command->versions[i]);

            version->has_writer |= command->is_write;
            version->readers += !command->is_write;
        }
    }
    replay->done[client] = 0;
}

static bool
key_is_ready(struct replay *replay, uint32_t key, uint32_t shown, bool is_write)
{
    uint32_t *current = &replay->current[key];

    while (*current < shown &&
           version_of(replay, key, *current)->readers == 0) {
        if (version_of(replay, key, *current + 1)->has_writer)
            return is_write && shown == *current + 1;
        if (replay->history->unknown[key] == 0) return false;
        replay->history->unknown[key]--;
        ++*current;
    }
    return !is_write && shown == *current;
}

static bool
replay_next(struct replay *replay, uint32_t client)
{
    const struct chain_command *command = next_of(replay, client);

    if (command == NULL) return false;
    for (uint32_t i = 0; i < CHAIN_CLIENTS_MAX; i++) {
        const struct chain_command *other = next_of(replay, i);

        if (other != NULL && other->answered < command->sent) return false;
    }
    for (uint32_t i = 0; i < command->key_count; i++) {
        if (!key_is_ready(replay, command->keys[i], command->versions[i],
                          command->is_write))
            return false;
    }
    for (uint32_t i = 0; i < command->key_count; i++) {
        replay->current[command->keys[i]] = command->versions[i];
        version_of(replay, command->keys[i], command->versions[i])->readers -=
            !command->is_write;
    }
    replay->done[client]++;
    return true;
}

static void
print_rest(struct replay *replay, uint32_t client)
{
    enum { SHOWN = 8 };
    const struct chain_command *command;

    printf("client %u, from %lld ms:", client,
           (long long)next_of(replay, client)->sent_ms);
    for (uint32_t i = 0; i < SHOWN && (command = next_of(replay, client));
         i++, replay->done[client]++) {
        printf(" %s%u", command->is_write ? "write" : "read", command->kind);
        for (uint32_t k = 0; k < command->key_count; k++)
            printf("[key %u %+d]", command->keys[k],
                   (int)(command->versions[k] -
                         replay->current[command->keys[k]]));
    }
    printf("\n");
}

void
chain_history_check(struct chain_history *history, struct ordered_world *world)
{
    struct replay replay = {.history = history};

    for (uint32_t i = 0; i < CHAIN_CLIENTS_MAX; i++)
        count_uses(&replay, i);
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        for (uint32_t i = 0; i < CHAIN_CLIENTS_MAX; i++)
            has_moved |= replay_next(&replay, i);
    }
    for (uint32_t i = 0; i < CHAIN_CLIENTS_MAX; i++) {
        if (next_of(&replay, i) != NULL) {
            ordered_fail(world, "no order explains all replies");
            print_rest(&replay, i);
        }
        buf_deinit(&history->commands[i]);
    }
    for (uint32_t i = 0; i < CHAIN_KEYS_MAX; i++)
        buf_deinit(&replay.versions[i]);
}
