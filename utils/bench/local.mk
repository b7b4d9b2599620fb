noinst_PROGRAMS += utils/bench/kula-load
utils_bench_kula_load_SOURCES = \
	utils/bench/load/kula_load.c \
	utils/bench/load/engine.c \
	utils/bench/load/hist.c \
	utils/bench/load/keys.c \
	utils/bench/load/mix.c \
	utils/bench/load/options.c \
	utils/bench/load/routes.c \
	utils/bench/load/secure.c \
	utils/bench/load/usage.c \
	utils/bench/load/wire.c
utils_bench_kula_load_LDADD = $(SSL_LIBS) $(CRYPTO_LIBS) -lm
check_helpers += utils/bench/kula-load
check_long_scripts += utils/bench/check

noinst_PROGRAMS += utils/bench/kula-delay
utils_bench_kula_delay_SOURCES = utils/bench/delay.c
utils_bench_kula_delay_LDADD =
