/*
 * Record the commands, and check each text that is read: every write in it has
 * happened once, and in one place.
 */
#include "sim/swarms/exact_history.h"

#include <stdio.h>
#include <stdlib.h>

void
exact_history_init(struct exact_history *history, struct ordered_world *world)
{
    struct exact_command *start;

    *history = (struct exact_history){.world = world};
    start = exact_command(history, exact_history_add(history));
    start->outcome = EXACT_DONE;
    start->has_effect = true;
    start->answered = ++history->events;
    (void)snprintf(start->request, sizeof(start->request), "the start");
}

uint32_t
exact_history_add(struct exact_history *history)
{
    struct exact_command command = {.sent = ++history->events,
                                    .sent_ms = sim_now_ms(history->world->sim)};

    buf_must_add(&history->commands, &command, sizeof(command));
    return history->count++;
}

struct exact_access *
exact_access(struct exact_command *command, uint32_t key)
{
    for (uint32_t i = 0; i < command->access_count; i++) {
        if (command->accesses[i].key == key) return &command->accesses[i];
    }
    return NULL;
}

void
exact_history_print(const struct exact_history *history, uint32_t number)
{
    const struct exact_command *command = exact_command(history, number);

    printf("#%u (client %u at node %u, %lld to %lld ms) %s => %s\n", number,
           command->client, command->node, (long long)command->sent_ms,
           (long long)command->answered_ms, command->request,
           command->outcome == EXACT_UNANSWERED ? "no reply" : command->reply);
}

/* Return what is wrong with a write at this place of a text, or NULL. */
static const char *
place_write(struct exact_history *history, uint32_t key, uint32_t previous,
            uint32_t number, uint32_t size, uint32_t length)
{
    struct exact_command *writer = exact_command(history, number);
    struct exact_access *write = exact_access(writer, key), *before;

    if (write == NULL || write->size != size) return "was never made";
    if (write->length != 0 && write->length != length)
        return "was made at another place";
    write->length = length;
    writer->has_effect = true;
    if (previous == 0) {
        if (write->write == WRITE_APPEND) write->sight = SAW_ABSENT;
        return NULL;
    }
    before = exact_access(exact_command(history, previous), key);
    if (write->write != WRITE_APPEND ||
        (write->previous != 0 && write->previous != previous) ||
        (before->next != 0 && before->next != number))
        return "has a rival for its place";
    write->previous = previous;
    before->next = number;
    return NULL;
}

void
exact_history_see(struct exact_history *history, uint32_t reader,
                  struct exact_access *access, struct bytes text)
{
    const char *end = text.data + text.size, *why = NULL;
    uint32_t previous = 0, number = 0;

    for (const char *at = text.data; at < end && why == NULL;) {
        const char *comma = memchr(at, ',', (size_t)(end - at));

        number = (uint32_t)strtoul(at, NULL, 10);
        if (comma == NULL || number == 0 || number >= history->count) {
            number = 0;
            break;
        }
        why = place_write(history, access->key, previous, number,
                          (uint32_t)(comma + 1 - at),
                          (uint32_t)(comma + 1 - text.data));
        previous = number;
        at = comma + 1;
    }
    if (number == 0) why = "is malformed";
    if (why == NULL) {
        access->sight = SAW_VALUE;
        access->value = number;
    } else if (history->world->failure[0] == '\0') {
        exact_history_print(history, reader);
        exact_history_print(history, number);
        ordered_fail(history->world, "#%u has read a write of key %u that %s",
                     reader, access->key, why);
    }
}
