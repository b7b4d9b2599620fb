/* The reads are a circular buffer, in the order of their commands. A
 * KULA.RESOLVE has an entry too, which hides the key's earlier ones. It
 * inherits their stamps, and keeps them if it fails, so that a retry is checked
 * too. */
#include "redis/command/seen_siblings.h"

#include "base/hash.h"
#include "base/number.h"
#include "redis/resp/count.h"
#include "storage/object/siblings.h"

#include <stdio.h>

enum read_state { READ_UNUSABLE, READ_AWAITED, READ_ANSWERED };

struct sibling_read {
    uint64_t key_hash;
    int64_t stamps[SIBLINGS_MAX];
    uint32_t stamp_count;
    enum read_state state;
    bool is_inherited; /* by a KULA.RESOLVE */
};

struct seen_siblings {
    uint64_t count;    /* of all reads so far */
    uint64_t answered; /* no earlier read is awaited */
    uint32_t room;
    struct sibling_read reads[];
};

/* The store's hash seed can change while a node joins, so it is not used. */
static uint64_t
hash_of_key(const struct cmd_call *call)
{
    return hash_mix(hash_plain(call->args[1]), call->client->db);
}

static struct sibling_read *
read_at(struct seen_siblings *seen, uint64_t number)
{
    return &seen->reads[number % SEEN_SIBLINGS_MAX];
}

static struct sibling_read *
add_read(struct client *client, uint64_t key_hash)
{
    struct seen_siblings *seen = client->seen_siblings;
    struct sibling_read *read;

    if (seen == NULL ||
        (seen->count == seen->room && seen->room < SEEN_SIBLINGS_MAX)) {
        uint32_t room = seen != NULL ? 2 * seen->room : 1;

        seen = mem_must_array(seen, 1, sizeof(*seen) + room * sizeof(*read));
        if (room == 1) seen->count = seen->answered = 0;
        seen->room = room;
        client->seen_siblings = seen;
    }
    read = read_at(seen, seen->count++);
    *read = (struct sibling_read){.key_hash = key_hash, .state = READ_AWAITED};
    return read;
}

/* Remove a line, and return it without its end. */
static struct bytes
take_line(struct bytes *text)
{
    const char *end = memchr(text->data, '\n', text->size);
    size_t size = end != NULL ? (size_t)(end - text->data) + 1 : text->size;
    struct bytes line = bytes_of(text->data, size - min_u64(size, 2));

    *text = bytes_of(text->data + size, text->size - size);
    return line;
}

/* A read's reply is an array of [stamp, value], QUEUED or an error. */
static void
take_reply(struct sibling_read *read, struct bytes reply)
{
    read->state = READ_UNUSABLE;
    if (reply.size == 0) return;
    if (read->is_inherited && reply.data[0] == '-') read->state = READ_ANSWERED;
    if (reply.data[0] != '*') return;
    (void)take_line(&reply);
    while (reply.size > 0 && read->stamp_count < SIBLINGS_MAX) {
        (void)take_line(&reply); /* of the pair */
        (void)take_line(&reply); /* the stamp's length */
        if (!number_parse_int(take_line(&reply),
                              &read->stamps[read->stamp_count++]) ||
            !resp_skip(&reply))
            return;
    }
    read->state = READ_ANSWERED;
}

void
seen_siblings_note_reply(struct client *client, const struct cmd_spec *spec,
                         struct bytes reply)
{
    struct seen_siblings *seen = client->seen_siblings;

    if (spec == NULL || !spec->uses_siblings) return;
    while (seen->answered < seen->count) {
        uint64_t number = seen->answered++;

        if (read_at(seen, number)->state != READ_AWAITED) continue;
        take_reply(read_at(seen, number), reply);
        return;
    }
}

static void
run_with_entry(struct cmd_call *call, bool has_key, struct sibling_read *read)
{
    const struct buf *out = &call->reply->out;
    size_t start = out->used;

    cmd_run(call, has_key);
    if (call->result == CMD_FETCHING) {
        call->client->seen_siblings->count--; /* it will run again */
    } else if (!call->is_taken && read->state == READ_AWAITED) {
        take_reply(read, bytes_of(out->data + start, out->used - start));
    }
}

/* Return the key's last read, if the client can have seen its reply. */
static struct sibling_read *
find_read(const struct cmd_call *call)
{
    struct seen_siblings *seen = call->client->seen_siblings;
    uint64_t key_hash = hash_of_key(call);

    for (uint64_t back = 1;
         seen != NULL && back <= min_u64(seen->count, SEEN_SIBLINGS_MAX);
         back++) {
        struct sibling_read *read = read_at(seen, seen->count - back);

        if (read->key_hash == key_hash)
            return read->state == READ_ANSWERED ? read : NULL;
    }
    return NULL;
}

static void
run_resolve(struct cmd_call *call, bool has_key, struct sibling_read earlier)
{
    struct sibling_read *read = add_read(call->client, earlier.key_hash);
    const struct bytes *given = call->args;
    struct bytes args[4 + SIBLINGS_MAX] = {given[0], given[1], given[2],
                                           BYTES_LIT("SEEN")};
    char texts[SIBLINGS_MAX][24];

    *read = earlier;
    read->state = READ_AWAITED;
    read->is_inherited = true;
    for (uint32_t i = 0; i < read->stamp_count; i++) {
        (void)snprintf(texts[i], sizeof(texts[i]), "%lld",
                       (long long)read->stamps[i]);
        args[4 + i] = bytes_str(texts[i]);
    }
    call->args = args;
    call->arg_count = 4 + read->stamp_count;
    run_with_entry(call, has_key, read);
    call->args = given;
    call->arg_count = 3;
}

void
seen_siblings_run(struct cmd_call *call, bool has_key)
{
    const struct sibling_read *earlier;

    if (call->arg_count < 2) {
        cmd_run(call, has_key);
    } else if ((call->spec->flags & CMD_WRITE) && call->arg_count == 3 &&
               (earlier = find_read(call)) != NULL) {
        run_resolve(call, has_key, *earlier);
    } else {
        run_with_entry(call, has_key,
                       add_read(call->client, hash_of_key(call)));
    }
}
