#include "replica/set/slot_move.h"

static bool
is_sealed(const struct slot_claim *claim)
{
    return claim->seal.index > 0;
}

static bool
has_committed(const struct rset_info *set, struct position position)
{
    return !set->is_repairing && set->commit >= position.index;
}

void
slot_copy_advance(struct slot_copy *copy, uint64_t move, struct position base)
{
    if (copy->move >= move) return;
    *copy = (struct slot_copy){
        .move = move,
        .base = base,
        .is_complete = copy->move + 1 == move && base.index > 0 &&
                       position_equal(copy->seal, base),
    };
}

void
slot_copy_observe(struct slot_copy *copy, const struct slot_claim *claim,
                  const struct rset_info *set)
{
    if (is_sealed(claim) && has_committed(set, claim->seal))
        slot_copy_advance(copy, claim->move + 1, claim->seal);
}

bool
slot_copy_discard(struct slot_copy *copy, uint64_t move)
{
    if (copy->move > move) return false;
    *copy = (struct slot_copy){.move = move};
    return true;
}

bool
slot_copy_is_base(const struct slot_copy *copy, uint64_t move)
{
    return copy->move == move && copy->is_complete && !copy->is_written;
}

bool
slot_copy_lacks_base(const struct slot_copy *copy, uint64_t move)
{
    return copy->move == move && !copy->is_complete && !copy->is_written;
}

bool
slot_is_of_claim(const struct slot_copy *copy, const struct slot_claim *claim)
{
    return copy->move == claim->move;
}

bool
slot_may_read(const struct slot_copy *copy, const struct slot_claim *claim)
{
    return slot_is_of_claim(copy, claim) && !is_sealed(claim);
}

/* Nothing changes before the adoption has committed. So if an election drops
 * the adoption, every copy that applied it is still the base. */
bool
slot_may_write(const struct slot_copy *copy, const struct slot_claim *claim,
               const struct rset_info *set)
{
    return slot_may_read(copy, claim) && has_committed(set, claim->adoption);
}

bool
slot_may_adopt(const struct slot_copy *copy, const struct slot_claim *claim,
               uint64_t move)
{
    return claim->move < move && slot_copy_is_base(copy, move);
}

bool
slot_can_apply_adoption(const struct slot_copy *copy,
                        const struct slot_claim *adopted)
{
    struct slot_copy advanced = *copy;

    slot_copy_advance(&advanced, adopted->move, adopted->base);
    return advanced.move > adopted->move ||
           slot_copy_is_base(&advanced, adopted->move);
}

bool
slot_apply_adoption(struct slot_copy *copy, struct slot_claim *claim,
                    const struct slot_claim *adopted)
{
    slot_copy_advance(copy, adopted->move, adopted->base);
    *claim = *adopted;
    return !slot_can_apply_adoption(copy, adopted);
}

bool
slot_apply_write(struct slot_copy *copy, const struct slot_claim *claim)
{
    if (!slot_is_of_claim(copy, claim)) return false;
    copy->is_written = true;
    copy->seal = (struct position){0};
    return true;
}

void
slot_apply_seal(struct slot_copy *copy, struct slot_claim *claim,
                struct position seal, bool is_repairing)
{
    claim->seal = seal;
    if (slot_is_of_claim(copy, claim) && !is_repairing) copy->seal = seal;
}

bool
slot_begin_repair(struct slot_copy *copy, const struct slot_claim *claim,
                  const struct slot_copy *source)
{
    if (claim->move == 0) return false;
    slot_copy_advance(copy, source->move, source->base);
    if (!slot_is_of_claim(copy, claim) ||
        (is_sealed(claim) && position_equal(copy->seal, claim->seal)) ||
        (slot_copy_is_base(copy, claim->move) && !source->is_written))
        return false;
    copy->is_written |= source->is_written;
    copy->seal = (struct position){0};
    return true;
}

void
slot_end_repair(struct slot_copy *copy, const struct slot_claim *claim)
{
    if (!slot_is_of_claim(copy, claim)) return;
    copy->is_complete = true;
    copy->seal = claim->seal;
}

/* A written copy that is incomplete means that too many copies were lost. It is
 * then the best that remains. */
void
slot_abandon_repair(struct slot_copy *copy, struct slot_claim *claim,
                    struct position start)
{
    if (!slot_is_of_claim(copy, claim)) return;
    if (slot_copy_lacks_base(copy, claim->move)) {
        *claim = (struct slot_claim){0};
        return;
    }
    copy->is_complete = true;
    claim->adoption = start;
    if (!position_equal(copy->seal, claim->seal))
        claim->seal = copy->seal = (struct position){0};
}
