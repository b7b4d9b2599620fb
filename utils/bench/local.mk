noinst_PROGRAMS += utils/bench/kula-load
utils_bench_kula_load_SOURCES = \
	utils/bench/load/kula_load.c \
	utils/bench/load/engine.c utils/bench/load/engine.h \
	utils/bench/load/hist.c utils/bench/load/hist.h \
	utils/bench/load/keys.c utils/bench/load/keys.h \
	utils/bench/load/mix.c utils/bench/load/mix.h \
	utils/bench/load/options.c utils/bench/load/options.h \
	utils/bench/load/routes.c utils/bench/load/routes.h \
	utils/bench/load/secure.c utils/bench/load/secure.h \
	utils/bench/load/usage.c utils/bench/load/usage.h \
	utils/bench/load/wire.c utils/bench/load/wire.h
utils_bench_kula_load_LDADD = $(SSL_LIBS) $(CRYPTO_LIBS) -lm
check_helpers += utils/bench/kula-load
check_long_scripts += utils/bench/check
EXTRA_DIST += \
	utils/bench/README \
	utils/bench/autoscale \
	utils/bench/bench.py \
	utils/bench/check \
	utils/bench/copies \
	utils/bench/cores \
	utils/bench/distance \
	utils/bench/exercise \
	utils/bench/failover \
	utils/bench/full-ring \
	utils/bench/growth \
	utils/bench/growth.table \
	utils/bench/guide_ring.py \
	utils/bench/hitratio \
	utils/bench/instructions \
	utils/bench/documents \
	utils/bench/transactions \
	utils/bench/jobs \
	utils/bench/outgrow \
	utils/bench/large \
	utils/bench/latency \
	utils/bench/zone_latency.py \
	utils/bench/limit \
	utils/bench/many-keys \
	utils/bench/memory \
	utils/bench/memory_bill.py \
	utils/bench/node \
	utils/bench/mixed \
	utils/bench/overload \
	utils/bench/packed \
	utils/bench/pipelines \
	utils/bench/production \
	utils/bench/reads \
	utils/bench/resize \
	utils/bench/restart \
	utils/bench/ring \
	utils/bench/scale \
	utils/bench/scripts \
	utils/bench/shift \
	utils/bench/sick \
	utils/bench/slow_reads.c \
	utils/bench/stall_disk.c \
	utils/bench/tier \
	utils/bench/tier-ring \
	utils/bench/tls \
	utils/bench/tls-storm \
	utils/bench/publish \
	utils/bench/types \
	utils/bench/values.py \
	utils/bench/virtual/machine.c utils/bench/virtual/machine.h \
	utils/bench/virtual/network.c utils/bench/virtual/network.h \
	utils/bench/virtual/process.c utils/bench/virtual/process.h \
	utils/bench/virtual/sockets.c \
	utils/bench/virtual_cores.py \
	utils/bench/virtual_systems.py \
	utils/bench/wide \
	utils/bench/workers \
	utils/bench/workload_mixes.py \
	utils/bench/workloads \
	utils/bench/writes

noinst_PROGRAMS += utils/bench/kula-delay
utils_bench_kula_delay_SOURCES = utils/bench/delay.c
utils_bench_kula_delay_LDADD =
