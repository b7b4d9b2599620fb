/*
 * move_node.c - a simulated host of several sets, by the rules of slot_move.h.
 */
#include "move_world.h"

/* The changes of an entry. */
struct change {
    enum { ADOPTION, WRITE, SEAL } kind;
    uint32_t slot, key, value;
    struct slot_claim claim; /* after an adoption or a seal */
};

struct piece {
    enum { CLAIM, KEY, WANT } kind;
    uint32_t slot, key, value;
    struct slot_claim claim;
    struct slot_copy copy;
};

static uint32_t
owner_in(uint32_t set, const struct move_node *node)
{
    for (uint32_t i = 0; i < OWNERS; i++) {
        if (world.sets[set][i] == node->id) return i;
    }
    return RSET_NO_OWNER;
}

static void
on_frame(void *context, uint16_t to, struct bytes frame)
{
    struct move_node *node = context;

    byte_queue_push(&node->links[to], 0, frame, bytes_of(NULL, 0));
}

static uint64_t
on_new_tenure(void *context, uint64_t above)
{
    (void)context, (void)above;
    return ++world.counter;
}

static bool
on_can_apply(void *context, struct bytes changes)
{
    const struct member *member = context;
    struct change change;

    memcpy(&change, changes.data, sizeof(change));
    return change.kind != ADOPTION ||
           slot_can_apply_adoption(&member->node->copies[change.slot],
                                   &change.claim);
}

static void
on_apply(void *context, struct bytes changes)
{
    struct member *member = context;
    bool is_repairing = rset_info(member->set).is_repairing;
    struct slot_copy *copy;
    struct slot_claim *claim;
    struct change change;

    memcpy(&change, changes.data, sizeof(change));
    copy = &member->node->copies[change.slot];
    claim = &member->claims[change.slot];
    if (change.kind == ADOPTION) {
        member->wanted[change.slot] =
            slot_apply_adoption(copy, claim, &change.claim) ? ALL_KEYS : 0;
    } else if (change.kind == SEAL) {
        slot_apply_seal(copy, claim, change.claim.seal, is_repairing);
    } else if (slot_apply_write(copy, claim)) {
        member->node->keys[change.slot].value[change.key] = change.value;
    }
}

static void
on_log(void *context, struct position position, struct bytes header,
       struct bytes changes)
{
    (void)context, (void)position, (void)header, (void)changes;
}

/* A crash keeps everything, so the checkpoint is taken then. */
static void
on_save(void *context)
{
    (void)context;
}

static bool
send_piece(struct member *member, uint32_t to, struct piece piece)
{
    piece.claim = member->claims[piece.slot];
    piece.copy = member->node->copies[piece.slot];
    return rset_send_piece(member->set, to, bytes_of(&piece, sizeof(piece)));
}

static void
on_begin_repair(void *context, uint32_t follower)
{
    struct member *member = context;

    world.repairs++;
    memset(member->uncompared[follower], 0, sizeof(member->uncompared[0]));
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        (void)send_piece(member, follower,
                         (struct piece){.kind = CLAIM, .slot = slot});
    rset_end_repair(member->set, follower);
}

static void
on_piece(void *context, uint32_t from, struct bytes bytes)
{
    struct member *member = context;
    struct slot_copy *copy;
    struct piece piece;

    memcpy(&piece, bytes.data, sizeof(piece));
    copy = &member->node->copies[piece.slot];
    if (piece.kind == WANT) {
        member->uncompared[from][piece.slot] |= piece.value;
    } else if (piece.kind == CLAIM) {
        member->claims[piece.slot] = piece.claim;
        member->wanted[piece.slot] =
            slot_begin_repair(copy, &piece.claim, &piece.copy) ? ALL_KEYS : 0;
    } else if (member->wanted[piece.slot] & 1U << piece.key) {
        member->wanted[piece.slot] &= ~(1U << piece.key);
        if (slot_is_of_claim(copy, &piece.claim))
            member->node->keys[piece.slot].value[piece.key] = piece.value;
    }
}

static bool
on_end(void *context)
{
    struct member *member = context;
    bool is_complete = true;

    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        struct piece want = {
            .kind = WANT, .slot = slot, .value = member->wanted[slot]};

        for (uint32_t to = 0; to < OWNERS && want.value != 0; to++) {
            if (to != owner_in(member->id, member->node))
                (void)send_piece(member, to, want);
        }
        is_complete &= want.value == 0;
    }
    for (uint32_t slot = 0; slot < SLOTS && is_complete; slot++)
        slot_end_repair(&member->node->copies[slot], &member->claims[slot]);
    return is_complete;
}

static void
on_mixed(void *context, struct position start)
{
    struct member *member = context;

    for (uint32_t slot = 0; slot < SLOTS; slot++)
        slot_abandon_repair(&member->node->copies[slot], &member->claims[slot],
                            start);
}

bool
move_member_compare(struct member *member, uint32_t follower)
{
    uint32_t *uncompared = member->uncompared[follower], left = 0, slot = SLOTS;
    struct piece piece = {.kind = KEY};

    for (uint32_t i = 0; i < SLOTS; i++) {
        if (uncompared[i] != 0) slot = i;
    }
    if (slot == SLOTS) return false;
    piece.slot = slot;
    piece.key = (uint32_t)__builtin_ctz(uncompared[slot]);
    piece.value = member->node->keys[slot].value[piece.key];
    uncompared[slot] &= ~(1U << piece.key);
    if (!slot_is_of_claim(&member->node->copies[slot], &member->claims[slot]))
        piece.kind = CLAIM;
    if (!rset_info(member->set).holds_tenure ||
        !send_piece(member, follower, piece))
        return true;
    for (uint32_t i = 0; i < SLOTS; i++)
        left |= uncompared[i];
    if (left == 0) rset_end_repair(member->set, follower);
    return true;
}

static struct rset_ticket
append(struct member *member, const struct change *change)
{
    struct bytes changes = bytes_of(change, sizeof(*change));

    on_apply(member, changes);
    return rset_append(member->set, NULL, bytes_of(NULL, 0), changes);
}

bool
move_member_write(struct member *member, uint32_t slot)
{
    struct move_node *node = member->node;
    struct operation *write = &member->operations[0];
    struct rset_info info = rset_info(member->set);
    struct change change = {
        .kind = WRITE, .slot = slot, .key = move_random(KEYS)};

    if (!rset_may_append(member->set) || world.write_count + 1 == WRITES_MAX ||
        !slot_may_write(&node->copies[slot], &member->claims[slot], &info))
        return false;
    change.value = ++world.write_count;
    world.replaced[change.value] = node->keys[slot].value[change.key];
    *write = (struct operation){.state = WAITING, .slot = slot};
    write->ticket = append(member, &change);
    write->result = node->keys[slot];
    return true;
}

void
move_member_read(struct member *member, uint32_t slot)
{
    if (member->operations[1].state != IDLE) return;
    member->operations[1] =
        (struct operation){.state = CONFIRMING,
                           .slot = slot,
                           .read = rset_begin_read(member->set, 2),
                           .at_least = world.committed[slot]};
}

static bool
step_operation(struct member *member, struct operation *operation)
{
    uint32_t slot = operation->slot;
    enum rset_outcome outcome;

    if (operation->state == IDLE) return false;
    if (operation->state == CONFIRMING) {
        if (!rset_poll_read(member->set, &operation->read, &operation->ticket))
            return false;
        operation->result = member->node->keys[slot];
        operation->state =
            slot_may_read(&member->node->copies[slot], &member->claims[slot])
                ? WAITING
                : IDLE;
        return true;
    }
    outcome = rset_outcome(member->set, operation->ticket, 0);
    if (outcome == RSET_PENDING) return false;
    if (outcome == RSET_COMMITTED)
        move_check_committed(slot, &operation->result, &operation->at_least);
    operation->state = IDLE;
    return true;
}

/* Seal or adopt the slot, if this node's layout asks the set to. */
static bool
step_move(struct member *member, uint32_t slot, const struct rset_info *info)
{
    struct placement goal = world.layouts[member->node->epoch][slot];
    const struct slot_copy *copy = &member->node->copies[slot];
    struct change change = {.slot = slot, .claim = member->claims[slot]};
    struct position next = {info->tenure, info->position.index + 1};

    if (!rset_may_append(member->set)) return false;
    if (change.claim.move < goal.move &&
        slot_may_write(copy, &change.claim, info)) {
        change.kind = SEAL;
        change.claim.seal = next;
    } else if (goal.set == member->id &&
               slot_may_adopt(copy, &change.claim, goal.move)) {
        change.kind = ADOPTION;
        change.claim = (struct slot_claim){
            .move = goal.move, .base = copy->base, .adoption = next};
    } else {
        return false;
    }
    (void)append(member, &change);
    return true;
}

bool
move_member_step(struct member *member, uint32_t slot)
{
    struct slot_copy *copy = &member->node->copies[slot];
    const struct slot_claim *claim = &member->claims[slot];
    struct rset_info info = rset_info(member->set);
    uint64_t before = copy->move;

    if (!info.is_repairing) {
        if (copy->move < claim->move ||
            (copy->move == claim->move && !copy->is_complete))
            move_fail("a whole copy of a set lacks one of its slots");
        if (info.commit >= claim->adoption.index)
            world.adopted[slot] = max_u64(world.adopted[slot], claim->move);
    }
    slot_copy_observe(copy, claim, &info);
    return copy->move != before || step_move(member, slot, &info) ||
           step_operation(member, &member->operations[0]) ||
           step_operation(member, &member->operations[1]);
}

/* A member of the slot's next set takes one key of the base. */
bool
move_node_fetch(struct move_node *node, const struct move_node *source,
                uint32_t slot)
{
    struct placement goal = world.layouts[node->epoch][slot];
    struct slot_copy *copy = &node->copies[slot];
    uint32_t key;

    if (owner_in(goal.set, node) == RSET_NO_OWNER ||
        !slot_copy_is_base(&source->copies[slot], goal.move))
        return false;
    slot_copy_advance(copy, goal.move, source->copies[slot].base);
    if (!slot_copy_lacks_base(copy, goal.move)) return false;
    if (node->fetched_move[slot] != goal.move) node->fetched[slot] = 0;
    node->fetched_move[slot] = goal.move;
    key = (uint32_t)__builtin_ctz(~node->fetched[slot]);
    node->keys[slot].value[key] = source->keys[slot].value[key];
    node->fetched[slot] |= 1U << key;
    if (node->fetched[slot] == ALL_KEYS) {
        copy->is_complete = true;
        node->fetched[slot] = 0;
    }
    return true;
}

static void
start_member(struct move_node *node, uint32_t id)
{
    static const struct rset_host host = {
        .new_tenure = on_new_tenure,
        .apply = on_apply,
        .log = on_log,
        .save = on_save,
        .begin_repair = on_begin_repair,
        .receive_piece = on_piece,
        .has_all_keys = on_end,
        .can_apply = on_can_apply,
        .lead_from_mixed_copy = on_mixed,
    };
    struct member *member = &node->members[id];
    struct rset_options options = {.host = &host,
                                   .context = member,
                                   .owners = OWNERS,
                                   .quorum = 2,
                                   .self = owner_in(id, node),
                                   .run = ++world.counter,
                                   .backlog_max = world.backlog_max};
    bool is_saved = member->checkpoint.used > 0;

    member->node = node;
    member->id = id;
    member->set = rset_table_add(node->table, id, world.sets[id], &options);
    if (is_saved && rset_restore(member->set, buf_bytes(&member->checkpoint)))
        move_fail("a checkpoint was refused");
    rset_start(member->set, is_saved || id >= node->forgotten_sets
                                ? RSET_INTACT
                                : RSET_TRUNCATED);
    rset_table_attach(node->table, id);
}

static void
stop_member(struct member *member)
{
    member->checkpoint.used = 0;
    rset_checkpoint(member->set, &member->checkpoint);
    rset_table_remove(member->node->table, member->id);
    member->set = NULL;
    memset(member->uncompared, 0, sizeof(member->uncompared));
    memset(member->operations, 0, sizeof(member->operations));
}

/* A node runs the sets of its layout and of the one before. That one's moves
 * have finished, so the slots that it places elsewhere are dropped. */
static void
follow_layout(struct move_node *node)
{
    const struct placement *now = world.layouts[node->epoch];
    const struct placement *before =
        world.layouts[node->epoch > 0 ? node->epoch - 1 : 0];

    for (uint32_t id = 0; id < world.set_count; id++) {
        bool is_needed = false;

        for (uint32_t slot = 0; slot < SLOTS; slot++)
            is_needed |= now[slot].set == id || before[slot].set == id;
        is_needed &= owner_in(id, node) != RSET_NO_OWNER;
        if (is_needed && node->members[id].set == NULL) start_member(node, id);
        if (!is_needed && node->members[id].set != NULL)
            stop_member(&node->members[id]);
    }
    for (uint32_t slot = 0; slot < SLOTS && node->epoch > 0; slot++) {
        if (owner_in(before[slot].set, node) == RSET_NO_OWNER &&
            slot_copy_discard(&node->copies[slot], before[slot].move))
            node->keys[slot] = (struct slot_keys){{0}};
    }
}

bool
move_node_learn_layout(struct move_node *node)
{
    if (node->epoch == world.epoch) return false;
    node->epoch = world.epoch;
    follow_layout(node);
    return true;
}

void
move_node_start(struct move_node *node)
{
    struct rset_table_options options = {.send = on_frame,
                                         .context = node,
                                         .run = ++world.counter,
                                         .frame_max = 300,
                                         .message_max = 1 << 20,
                                         .backlog_max = 1 << 20};

    node->table = rset_table_new(&options);
    memset(node->hears, 0, sizeof(node->hears));
    follow_layout(node);
}

void
move_node_stop(struct move_node *node, bool loses_data)
{
    for (uint32_t id = 0; id < SETS; id++) {
        struct member *member = &node->members[id];

        if (member->set != NULL) stop_member(member);
        if (!loses_data) continue;
        buf_deinit(&member->checkpoint);
        *member = (struct member){0};
    }
    rset_table_free(node->table);
    node->table = NULL;
    for (uint32_t slot = 0; slot < SLOTS && loses_data; slot++) {
        node->copies[slot] = SLOT_COPY_EMPTY;
        node->keys[slot] = (struct slot_keys){{0}};
        node->fetched[slot] = 0;
    }
    if (loses_data) node->forgotten_sets = world.set_count;
}
