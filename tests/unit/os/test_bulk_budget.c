#include "support/case.h"
#include "system/os/loop/bulk_budget.h"

enum { CLIENTS = 10, IN_A_TURN = 4, TURNS_IN_A_ROUND = 3, ROUNDS = 5 };

CASE(bulk_budget, clients_that_always_come_in_one_order_get_equal_shares)
{
    struct bulk_budget budget = {0};
    uint32_t rounds[CLIENTS] = {0}, served[CLIENTS] = {0};

    for (uint32_t turn = 0; turn < ROUNDS * TURNS_IN_A_ROUND; turn++) {
        bulk_budget_begin_turn(&budget); /* one that serves only peers */
        bulk_budget_begin_turn(&budget);
        for (uint32_t i = 0; i < CLIENTS; i++) {
            if (!bulk_budget_admit(&budget, &rounds[i])) continue;
            budget.spent += BULK_BUDGET_TURN_BYTES / IN_A_TURN;
            served[i]++;
        }
        cr_assert(le(u64, budget.spent, BULK_BUDGET_TURN_BYTES));
    }
    for (uint32_t i = 0; i < CLIENTS; i++)
        cr_expect(eq(u32, served[i], ROUNDS));
}

CASE(bulk_budget, a_waiting_client_that_leaves_costs_one_turn)
{
    struct bulk_budget budget = {0};
    uint32_t stays = 0, leaves = 0;

    cr_assert(bulk_budget_admit(&budget, &stays));
    budget.spent += BULK_BUDGET_TURN_BYTES;
    cr_assert(!bulk_budget_admit(&budget, &leaves));
    bulk_budget_begin_turn(&budget);
    cr_assert(!bulk_budget_admit(&budget, &stays));
    bulk_budget_begin_turn(&budget);
    cr_assert(bulk_budget_admit(&budget, &stays));
}
