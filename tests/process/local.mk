check_scripts += tests/process/test_config.py
check_scripts += tests/process/test_process.py
thread_tests += tests/process/test_process.py
check_scripts += tests/process/test_ctl.py
check_scripts += tests/process/hostile.py tests/process/memory.py
check_long_scripts += tests/process/hostile_long tests/process/memory_long
check_scripts += tests/process/test_ring.py \
	tests/process/ring_full.py tests/process/ring_bus.py \
	tests/process/ring_repair.py
check_long_scripts += tests/process/ring_long tests/process/ring_bus_long \
	tests/process/ring_repair_long
check_scripts += tests/process/test_log.py
thread_tests += tests/process/test_log.py
check_long_scripts += tests/process/log_long
check_scripts += tests/process/test_save.py
thread_tests += tests/process/test_save.py
check_scripts += tests/process/ring_backup.py
thread_tests += tests/process/ring_threads.py
check_scripts += tests/process/ring_cores.py
thread_tests += tests/process/ring_cores.py
check_scripts += tests/process/test_tier.py
check_long_scripts += tests/process/profiled_long
sanitize_scripts += tests/process/ring_bus.py tests/process/hostile.py \
	tests/process/test_ctl.py tests/process/test_process.py \
	tests/process/test_config.py \
	$(if $(filter 1,$(KULA_FULL)),tests/process/test_log.py \
	    tests/process/test_save.py)

check_long_scripts += tests/process/helm_long tests/process/placement_long
check_long_scripts += tests/process/zone_outage_long tests/process/search_long
