# The world, and the clients and oracles of rings: compiled once for all below.
check_LIBRARIES = tests/sim/libsim.a
tests_sim_libsim_a_SOURCES = tests/sim/sim.c tests/sim/sim_node.c \
	tests/sim/sim_call.c tests/sim/net.c tests/sim/log_node.c \
	tests/sim/threads.c \
	tests/support/disk.c \
	tests/sim/ring_client.c \
	tests/sim/check.c tests/sim/check_ring.c tests/sim/check_versions.c \
	tests/sim/availability.c \
	tests/sim/slow_handoff.h tests/sim/squeeze.c tests/sim/squeeze.h \
	tests/sim/past.c \
	tests/sim/probes.c \
	tests/sim/rule_fault.c \
	tests/sim/types_client.c \
	tests/sim/types_commands.c \
	tests/sim/check_types.c
tests_sim_libsim_a_CPPFLAGS = $(TEST_CPPFLAGS)
SIM_LIB = tests/sim/libsim.a

check_PROGRAMS += tests/sim/node_stories tests/sim/swarm
tests_sim_node_stories_SOURCES = tests/sim/stories/stories.c
tests_sim_node_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_node_stories_LDADD = $(SIM_LIB) $(TEST_LDADD)
tests_sim_swarm_SOURCES = tests/sim/swarms/swarm.c tests/sim/swarms/model.c
tests_sim_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/log_swarm
tests_sim_log_swarm_SOURCES = tests/sim/swarms/log_swarm.c \
	tests/sim/swarms/log_elements.c
tests_sim_log_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_log_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/set_log_swarm
tests_sim_set_log_swarm_SOURCES = tests/sim/swarms/set_log_swarm.c \
	tests/support/set_bed.c
tests_sim_set_log_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_set_log_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/ring_stories tests/sim/ring_swarm
tests_sim_ring_stories_SOURCES = \
	tests/sim/stories/log_stories.c \
	tests/sim/stories/pubsub_client.c \
	tests/sim/stories/ring_stories.c \
	tests/sim/stories/ring_stories_atomic.c \
	tests/sim/stories/ring_stories_backlog.c \
	tests/sim/stories/ring_stories_batches.c \
	tests/sim/stories/ring_stories_blocking.c \
	tests/sim/stories/ring_stories_blocking_groups.c \
	tests/sim/stories/ring_stories_busy.c \
	tests/sim/stories/ring_stories_chain.c \
	tests/sim/stories/ring_stories_clocks.c \
	tests/sim/stories/ring_stories_cold.c \
	tests/sim/stories/ring_stories_commit.c \
	tests/sim/stories/ring_stories_copies.c \
	tests/sim/stories/ring_stories_copy.c \
	tests/sim/stories/ring_stories_counters.c \
	tests/sim/stories/ring_stories_datacenters.c \
	tests/sim/stories/ring_stories_defaults.c \
	tests/sim/stories/ring_stories_disconnect.c \
	tests/sim/stories/ring_stories_direct.c \
	tests/sim/stories/ring_stories_evict.c \
	tests/sim/stories/ring_stories_evict_forks.c \
	tests/sim/stories/ring_stories_evict_load.c \
	tests/sim/stories/ring_stories_evict_missed.c \
	tests/sim/stories/ring_stories_evict_queue.c \
	tests/sim/stories/ring_stories_flush.c \
	tests/sim/stories/ring_stories_flush_cost.c \
	tests/sim/stories/ring_stories_hold.c \
	tests/sim/stories/ring_stories_forget.c \
	tests/sim/stories/coord_probe.c \
	tests/sim/stories/ring_stories_heirs.c \
	tests/sim/stories/ring_stories_holders.c \
	tests/sim/stories/ring_stories_keyless.c \
	tests/sim/stories/ring_stories_keys.c \
	tests/sim/stories/ring_stories_last_node.c \
	tests/sim/stories/ring_stories_lean.c \
	tests/sim/stories/ring_stories_late_delete.c \
	tests/sim/stories/ring_stories_leases.c \
	tests/sim/stories/ring_stories_lives.c \
	tests/sim/stories/ring_stories_load.c \
	tests/sim/stories/ring_stories_log_lines.c \
	tests/sim/stories/ring_stories_minority.c \
	tests/sim/stories/ring_stories_nodes.c \
	tests/sim/stories/ring_stories_outages.c \
	tests/sim/stories/ring_stories_outnumbered.c \
	tests/sim/stories/ring_stories_own_writes.c \
	tests/sim/stories/ring_stories_partitions.c \
	tests/sim/stories/ring_stories_permit.c \
	tests/sim/stories/ring_stories_placement.c \
	tests/sim/stories/ring_stories_slices.c \
	tests/sim/stories/ring_stories_pubsub.c \
	tests/sim/stories/ring_stories_pipelines.c \
	tests/sim/stories/ring_stories_one_server.c \
	tests/sim/stories/ring_stories_quorum.c \
	tests/sim/stories/ring_stories_quorum_table.c \
	tests/sim/stories/ring_stories_ranks.c \
	tests/sim/stories/ring_stories_reads.c \
	tests/sim/stories/ring_stories_ready.c \
	tests/sim/stories/ring_stories_script_copies.c \
	tests/sim/stories/ring_stories_script_costs.c \
	tests/sim/stories/ring_stories_scripts.c \
	tests/sim/stories/ring_stories_search.c \
	tests/sim/stories/ring_stories_variables.c \
	tests/sim/stories/ring_stories_users.c \
	tests/sim/stories/ring_stories_shed.c \
	tests/sim/stories/ring_stories_sick.c \
	tests/sim/stories/ring_stories_stop.c \
	tests/sim/stories/ring_stories_eras.c \
	tests/sim/stories/ring_stories_resize.c \
	tests/sim/stories/ring_stories_topology.c \
	tests/sim/stories/ring_stories_tracking.c \
	tests/sim/stories/ring_stories_types.c \
	tests/sim/stories/ring_stories_versions.c \
	tests/sim/stories/ring_stories_view.c \
	tests/sim/stories/ring_stories_waits.c \
	tests/sim/stories/ring_stories_watch.c \
	tests/sim/stories/ring_stories_whole.c \
	tests/sim/stories/steady_load.c \
	tests/sim/stories/story.c
tests_sim_ring_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_ring_stories_LDADD = $(SIM_LIB) $(TEST_LDADD)
tests_sim_ring_swarm_SOURCES = tests/sim/swarms/ring_swarm.c \
	tests/sim/swarms/ring_swarm_run.c tests/sim/swarms/ring_swarm_faults.c \
	tests/sim/swarms/ring_swarm_large.c tests/sim/swarms/churn.c
tests_sim_ring_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_ring_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/memory_stories
tests_sim_memory_stories_SOURCES = tests/sim/stories/memory_sweep.c \
	tests/sim/stories/story.c
tests_sim_memory_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_memory_stories_LDADD = $(SIM_LIB) $(TEST_LDADD)

check_PROGRAMS += tests/sim/bank_swarm
tests_sim_bank_swarm_SOURCES = tests/sim/swarms/bank_swarm.c tests/sim/swarms/bank.c
tests_sim_bank_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_bank_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/atomic_swarm
tests_sim_atomic_swarm_SOURCES = tests/sim/swarms/atomic_swarm.c \
	tests/sim/swarms/atomic_client.c \
	tests/sim/swarms/check_atomic.c
tests_sim_atomic_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_atomic_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/idiom_swarm
tests_sim_idiom_swarm_SOURCES = tests/sim/swarms/idiom_swarm.c tests/sim/swarms/idioms.c
tests_sim_idiom_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_idiom_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/shed_swarm
unsanitized_programs += tests/sim/shed_swarm
tests_sim_shed_swarm_SOURCES = tests/sim/swarms/shed_swarm.c
tests_sim_shed_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_shed_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

# One replica set of src/cluster/replication/log, without nodes.
set_world_sources = tests/sim/set_world.c \
	tests/sim/set_owner.c tests/sim/set_clients.c tests/sim/check_set.c \
	tests/sim/set_resend.c
check_PROGRAMS += tests/sim/set_swarm
tests_sim_set_swarm_SOURCES = tests/sim/swarms/set_swarm.c $(set_world_sources)
tests_sim_set_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_set_swarm_LDADD = $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/set_stories
tests_sim_set_stories_SOURCES = tests/sim/stories/set_stories.c $(set_world_sources)
tests_sim_set_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_set_stories_LDADD = $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/election_stories
tests_sim_election_stories_SOURCES = tests/sim/stories/election_stories.c \
	$(set_world_sources)
tests_sim_election_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_election_stories_LDADD = $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/set_table
tests_sim_set_table_SOURCES = tests/sim/set_table.c
tests_sim_set_table_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_set_table_LDADD = $(PLAIN_LDADD)

# One-way repair of real stores.
oneway_world_sources = tests/sim/oneway_world.c tests/sim/oneway_writes.c
check_PROGRAMS += tests/sim/oneway_swarm
tests_sim_oneway_swarm_SOURCES = tests/sim/swarms/oneway_swarm.c \
	tests/sim/stories/oneway_stories.c $(oneway_world_sources)
tests_sim_oneway_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_oneway_swarm_LDADD = $(PLAIN_LDADD)

check_scripts += tests/sim/fresh-seeds tests/sim/ordered_log_short \
	tests/sim/threads_short tests/sim/every-wait tests/sim/known-seeds
check_long_scripts += tests/sim/check-bugs tests/sim/log_long \
	tests/sim/gossip_long

# What tests/sim/check-bugs compiles and links with.
print-bug-commands:
	@echo '$(CC) $(tests_sim_$(SWARM)_CPPFLAGS) $(CPPFLAGS) $(AM_CFLAGS) $(CFLAGS)'
	@echo '$(CCLD) $(AM_CFLAGS) $(CFLAGS) $(or $(tests_sim_$(SWARM)_LDFLAGS),$(AM_LDFLAGS)) $(LDFLAGS)'
	@echo '$(tests_sim_$(SWARM)_OBJECTS)'
	@echo '$(tests_sim_$(SWARM)_LDADD) $(LIBS)'
.PHONY: print-bug-commands

check-swarm: tests/sim/swarm tests/sim/log_swarm tests/sim/ring_swarm \
	tests/sim/bank_swarm tests/sim/atomic_swarm
	tests/sim/swarm --seed $(or $(SEED),1) --count $(or $(COUNT),2000)
	tests/sim/log_swarm --seed $(or $(SEED),1) --count $(or $(COUNT),2000)
	tests/sim/ring_swarm --seed $(or $(SEED),1) --count $(or $(COUNT),2000)
	tests/sim/bank_swarm --seed $(or $(SEED),1) --count $(or $(COUNT),2000)
	tests/sim/atomic_swarm --seed $(or $(SEED),1) --count $(or $(COUNT),2000)
.PHONY: check-swarm

# Members machines alone: founding, numbers, failure detection, traffic.
check_PROGRAMS += tests/sim/gossip
tests_sim_gossip_SOURCES = tests/sim/gossip.c tests/sim/gossip_world.c
tests_sim_gossip_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_gossip_LDADD = $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/sizing
tests_sim_sizing_SOURCES = tests/sim/sizing.c tests/sim/gossip_world.c \
	tests/unit/ring/make.c
tests_sim_sizing_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_sizing_LDADD = $(PLAIN_LDADD)

check_PROGRAMS += tests/sim/autoscale
tests_sim_autoscale_SOURCES = tests/sim/autoscale.c
tests_sim_autoscale_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_autoscale_LDADD = $(TEST_LDADD)

unsanitized_programs += tests/sim/atomic_swarm tests/sim/autoscale \
	tests/sim/bank_swarm tests/sim/gossip tests/sim/idiom_swarm \
	tests/sim/log_swarm tests/sim/ordered_stories tests/sim/ring_stories

# Whole nodes with ordered replication.
ordered_world_sources = tests/sim/ordered_world.c \
	tests/sim/ordered_clients.c tests/sim/ordered_crashes.c
check_PROGRAMS += tests/sim/ordered_swarm
tests_sim_ordered_swarm_SOURCES = tests/sim/swarms/ordered_swarm.c \
	tests/sim/ordered_faults.c $(ordered_world_sources)
tests_sim_ordered_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_ordered_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/search_swarm
tests_sim_search_swarm_SOURCES = tests/sim/swarms/search_swarm.c \
	tests/sim/swarms/search_clients.c tests/sim/swarms/search_history.c \
	tests/sim/swarms/search_model.c tests/sim/swarms/search_pauses.c \
	tests/sim/ordered_world.c \
	tests/sim/ordered_faults.c tests/sim/ordered_crashes.c
tests_sim_search_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_search_swarm_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=scan_step,--wrap=indexes_follow
tests_sim_search_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/lease_swarm
tests_sim_lease_swarm_SOURCES = tests/sim/swarms/lease_swarm.c \
	tests/sim/swarms/lease_clients.c \
	tests/sim/ordered_world.c
tests_sim_lease_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_lease_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/own_write_swarm
unsanitized_programs += tests/sim/own_write_swarm
tests_sim_own_write_swarm_SOURCES = tests/sim/swarms/own_write_swarm.c \
	tests/sim/ordered_world.c
tests_sim_own_write_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_own_write_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/sites_swarm
tests_sim_sites_swarm_SOURCES = tests/sim/swarms/sites_swarm.c \
	tests/sim/swarms/lease_clients.c \
	tests/sim/ordered_world.c
tests_sim_sites_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_sites_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/chain_swarm
unsanitized_programs += tests/sim/chain_swarm
tests_sim_chain_swarm_SOURCES = tests/sim/swarms/chain_swarm.c \
	tests/sim/swarms/chain_clients.c \
	tests/sim/swarms/chain_history.c \
	tests/sim/ordered_disk.c tests/sim/ordered_world.c
tests_sim_chain_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_chain_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/exact_swarm
unsanitized_programs += tests/sim/exact_swarm
tests_sim_exact_swarm_SOURCES = tests/sim/swarms/exact_swarm.c \
	tests/sim/swarms/exact_check.c tests/sim/swarms/exact_clients.c \
	tests/sim/swarms/exact_gates.c \
	tests/sim/swarms/exact_graph.c tests/sim/swarms/exact_history.c \
	tests/sim/swarms/exact_requests.c \
	tests/sim/ordered_disk.c tests/sim/ordered_faults.c \
	tests/sim/ordered_world.c
tests_sim_exact_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_exact_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/clock_swarm
tests_sim_clock_swarm_SOURCES = tests/sim/swarms/clock_swarm.c \
	tests/sim/ordered_world.c
tests_sim_clock_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_clock_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/copies_swarm
tests_sim_copies_swarm_SOURCES = tests/sim/swarms/copies_swarm.c \
	tests/sim/swarms/lease_clients.c \
	tests/sim/ordered_world.c
tests_sim_copies_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_copies_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/outage_swarm
unsanitized_programs += tests/sim/outage_swarm
tests_sim_outage_swarm_SOURCES = tests/sim/swarms/outage_swarm.c \
	tests/sim/swarms/outage_clients.c \
	tests/sim/swarms/outage_rivals.c \
	tests/sim/swarms/lease_clients.c \
	$(ordered_world_sources)
tests_sim_outage_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_outage_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/heirs_swarm
unsanitized_programs += tests/sim/heirs_swarm
tests_sim_heirs_swarm_SOURCES = tests/sim/swarms/heirs_swarm.c \
	$(ordered_world_sources)
tests_sim_heirs_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_heirs_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
check_PROGRAMS += tests/sim/ordered_stories
tests_sim_ordered_stories_SOURCES = tests/sim/stories/ordered_stories.c \
	tests/sim/stories/ordered_stories_datacenters.c \
	tests/sim/stories/ordered_stories_wan.c \
	tests/sim/stories/ordered_stories_threads.c tests/sim/stories/story.c \
	tests/sim/stories/ordered_stories_forks.c tests/sim/stories/ordered_stories_log.c $(ordered_world_sources)
tests_sim_ordered_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_ordered_stories_LDADD = $(SIM_LIB) $(TEST_LDADD)

# One node that is slow or short of space.
trouble_world_sources = tests/sim/trouble_world.c tests/sim/meters.c
check_PROGRAMS += tests/sim/trouble_stories
unsanitized_programs += tests/sim/trouble_stories
tests_sim_trouble_stories_SOURCES = tests/sim/stories/trouble_stories_disk.c \
	tests/sim/stories/trouble_stories_lag.c \
	tests/sim/stories/story.c $(trouble_world_sources)
tests_sim_trouble_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_trouble_stories_LDADD = $(SIM_LIB) $(TEST_LDADD)
check_PROGRAMS += tests/sim/trouble_sweep
unsanitized_programs += tests/sim/trouble_sweep
tests_sim_trouble_sweep_SOURCES = tests/sim/trouble_sweep.c \
	tests/sim/sweep_clients.c $(trouble_world_sources)
tests_sim_trouble_sweep_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_trouble_sweep_LDADD = $(SIM_LIB) $(PLAIN_LDADD)

# The order of messages and events.
check_PROGRAMS += tests/sim/message_swarm tests/sim/message_stories
unsanitized_programs += tests/sim/message_stories
tests_sim_message_swarm_SOURCES = tests/sim/swarms/message_swarm.c \
	tests/sim/swarms/message_clients.c tests/sim/swarms/message_timers.c \
	tests/sim/ordered_world.c
tests_sim_message_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_message_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
tests_sim_message_stories_SOURCES = tests/sim/stories/message_stories.c \
	tests/sim/stories/message_losses.c tests/sim/stories/message_pauses.c \
	tests/sim/stories/message_failovers.c tests/sim/stories/message_order.c \
	tests/sim/stories/event_sweep.c tests/sim/stories/pubsub_client.c \
	tests/sim/stories/story.c
tests_sim_message_stories_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_message_stories_LDADD = $(SIM_LIB) $(TEST_LDADD)

# A ring over the years.
check_PROGRAMS += tests/sim/age_swarm
unsanitized_programs += tests/sim/age_swarm
tests_sim_age_swarm_SOURCES = tests/sim/swarms/age_swarm.c \
	tests/sim/swarms/age_load.c tests/sim/swarms/age_probe.c
tests_sim_age_swarm_CPPFLAGS = $(TEST_CPPFLAGS)
tests_sim_age_swarm_LDADD = $(SIM_LIB) $(PLAIN_LDADD)
