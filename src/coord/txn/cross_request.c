#include "coord/txn/cross_request.h"

#include "base/ascii.h"
#include "base/number.h"
#include "coord/frames.h"

enum { FIRST_BYTES = 512 }; /* most requests then never grow */

void
request_begin(struct cross *cross, struct request *request,
              struct branch_head head)
{
    head.flags |=
        cross->flags | (head.phase != PHASE_NONE ? BRANCH_HAS_PHASE : 0);
    head.transaction = cross->id;
    head.wall_ms = cross->wall_ms;
    head.watch_ms = cross->watch_ms;
    head.limits = cross->limits;
    request->mark = ++cross->mark;
    request->flags = head.flags;
    request->head = cross->spare_head;
    request->commands = cross->spare_commands;
    cross->spare_head = cross->spare_commands = (struct buf){0};
    buf_must_reserve(&request->head, FIRST_BYTES);
    buf_must_reserve(&request->commands, FIRST_BYTES);
    branch_write_head(&request->head, &head);
}

void
request_deinit(struct request *request)
{
    buf_deinit(&request->head);
    buf_deinit(&request->commands);
    buf_deinit(&request->keys);
    buf_deinit(&request->answered);
}

void
request_add_key(struct cross *cross, struct request *request, uint32_t key,
                bool checks_watch, const struct excerpt_range *export)
{
    struct cross_key *state = &cross_keys(cross)[key];
    struct branch_key entry = {
        .db = (uint8_t)cross->key_set.keys[key].db,
        .name = cross->key_set.keys[key].name,
        .flags = state->is_seen ? BRANCH_KEY_VERSION : 0,
        .version = state->version,
        .watch = state->watch.value,
    };

    if (state->mark == request->mark) return;
    state->mark = request->mark;
    if (checks_watch && state->is_watched) {
        entry.flags |= BRANCH_KEY_WATCH;
        if (state->watch.is_absent) entry.flags |= BRANCH_KEY_WATCH_ABSENT;
    }
    if (request->is_stage ? cross_wants_copy(cross, key) : state->has_read_copy)
        entry.flags |= BRANCH_KEY_COPY;
    if (export != NULL) {
        entry.flags |= BRANCH_KEY_EXPORT;
        entry.range = *export;
    }
    if (((request->flags & BRANCH_HAS_PHASE) ||
         cross_append(cross, &request->keys, &key, sizeof(key))) &&
        cross_reserve(cross, &request->head,
                      entry.name.size + entry.range.member.size))
        branch_write_key(&request->head, &entry);
}

void
request_add_step(struct cross *cross, struct request *request, uint32_t at,
                 bool has_imports)
{
    const struct cross_step *step = &cross_steps(cross)[at];
    const uint32_t *keys = cross_keys_of(cross, step);
    struct branch_command command = {
        .role = has_imports ? step->role : ROLE_WHOLE,
        .wants_answer = !step->is_answered,
        .db = step->db,
        .proto = step->proto,
        .arg_count = step->arg_count,
        .args = extent_bytes(&cross->log, step->args),
    };
    uint32_t i;

    if (has_imports) command.imports = extent_bytes(&cross->log, step->imports);
    for (i = 0; i < step->keys; i++) {
        if (!has_imports || cross_keys(cross)[keys[i]].site == step->site)
            request_add_key(cross, request, keys[i], true, NULL);
    }
    if (command.wants_answer)
        (void)cross_append(cross, &request->answered, &at, sizeof(at));
    if (cross_reserve(cross, &request->commands,
                      command.args.size + command.imports.size))
        branch_write_command(&request->commands, &command);
}

void
request_add_site(struct cross *cross, struct request *request, uint32_t site)
{
    bool is_all = site == CROSS_NOWHERE;

    for (uint32_t i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        if (step->site != CROSS_NOWHERE &&
            (is_all ? !step->is_twin : step->site == site) &&
            (step->is_write || !step->is_answered))
            request_add_step(cross, request, i, !is_all);
    }
    for (uint32_t i = 0; i < cross->key_set.count; i++) {
        const struct cross_key *key = &cross_keys(cross)[i];

        if (cross_is_checked(key) && (is_all || key->site == site))
            request_add_key(cross, request, i, true, NULL);
    }
}

static void
recycle(struct buf *used, struct buf *spare)
{
    enum { KEPT_BYTES = 16 * 1024 };

    if (spare->room > 0 || used->room > KEPT_BYTES) {
        buf_deinit(used);
    } else {
        *spare = (struct buf){.data = used->data, .room = used->room};
        *used = (struct buf){0};
    }
}

void
request_send(struct cross *cross, struct request *request, struct parts *round,
             const char *command, uint32_t number)
{
    const struct bytes args[] = {bytes_str(command), buf_bytes(&request->head),
                                 buf_bytes(&request->commands)};
    struct part *part = parts_add(round, number);

    request->head.data[0] = (char)request->flags;
    if (cross_reserve(cross, &part->args, args[1].size + args[2].size))
        parts_put_args(part, args, ARRAY_LEN(args));
    recycle(&request->head, &cross->spare_head);
    recycle(&request->commands, &cross->spare_commands);
}

struct bytes
request_run_call(struct cross *cross, const struct cmd_call *call)
{
    struct parts *parts = parts_new(JOIN_TRANSACTION, call->reply->proto);

    parts_add_command(parts, RING_NOBODY, call->client->db, call->args,
                      call->arg_count);
    return cross_round(cross, parts) ? buf_bytes(&parts->part[0].reply)
                                     : BYTES_LIT("");
}

/* ---- replies ---- */

int64_t
request_read_length(struct wire_reader *reader)
{
    const char *line = reader->at;
    int64_t length;

    while (wire_u8(reader) != '\n' && !reader->is_bad)
        ;
    if (reader->is_bad || reader->at - line < 4 ||
        !number_parse_int(bytes_of(line + 1, (size_t)(reader->at - line) - 3),
                          &length))
        return -1;
    return length;
}

bool
request_check(struct cross *cross, struct bytes reply, struct wire_reader *rest)
{
    bool is_result;

    *rest = wire_reader(reply);
    is_result = wire_u8(rest) == BRANCH_TAG;
    if (!is_result && ascii_starts_with(reply, "-") &&
        !ascii_starts_with(reply, "-UNCERTAIN")) {
        cross_answer(cross, reply);
        return false;
    }
    switch (is_result ? wire_u8(rest) : BRANCH_LOST) {
    case BRANCH_OK: return !rest->is_bad;
    case BRANCH_WATCH_FAILED:
        cross_answer(cross, cross->op->proto == 2 ? BYTES_LIT("*-1\r\n")
                                                  : BYTES_LIT("_\r\n"));
        break;
    case BRANCH_CONFLICT: cross_abandon(cross, CROSS_RESTART); break;
    case BRANCH_LOCKED: cross_abandon(cross, CROSS_LOCKED); break;
    case BRANCH_NO_MEMORY: cross_no_memory(cross); break;
    case BRANCH_TOO_LARGE:
        cross_require_leases(cross); /* a batch has less space for replies */
        cross_too_large(cross);
        break;
    default: cross_abandon(cross, CROSS_RETRY); break;
    }
    return false;
}

bool
request_was_refused(struct bytes reply)
{
    if (reply.size == 2 && reply.data[0] == BRANCH_TAG)
        return reply.data[1] != BRANCH_OK;
    return ascii_starts_with(reply, "-NOQUORUM") ||
           ascii_starts_with(reply, "-LOADING") ||
           ascii_starts_with(reply, "-BUSY") ||
           ascii_starts_with(reply, REQUEST_UNKNOWN_ERROR);
}

bool
request_lacked_quorum(struct cross *cross, struct bytes reply)
{
    if (!ascii_starts_with(reply, "-NOQUORUM") &&
        !ascii_starts_with(reply, "-UNCERTAIN"))
        return false;
    cross_abandon(cross, CROSS_RETRY);
    return true;
}

void
request_read_answers(struct cross *cross, const struct request *request,
                     struct wire_reader *rest)
{
    uint32_t count, i;
    const uint32_t *steps = request_numbers(&request->answered, &count);

    for (i = 0; i < count; i++) {
        struct cross_step *step = &cross_steps(cross)[steps[i]];

        step->lacks_keys = wire_u8(rest) != 0;
        step->reply =
            cross_keep(cross, &cross->answers, branch_read_block(rest));
        step->outbox =
            cross_keep(cross, &cross->answers, branch_read_block(rest));
        step->is_answered = true;
    }
    if (rest->is_bad) cross_abandon(cross, CROSS_FAILED);
}
