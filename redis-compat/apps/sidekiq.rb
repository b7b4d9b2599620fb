# Sidekiq: a client and two worker processes on different nodes. The workers
# load this file too. With the argument `scheduled`, it also waits for the
# scheduler, which first polls after 10 to 15 seconds.
require "sidekiq"
require "sidekiq/api"

class Square
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.rpush("squares", number * number) }
  end
end

class Broken
  include Sidekiq::Worker

  def perform
    raise "broken on purpose"
  end
end

def check(actual, expected)
  raise "expected #{expected}, got #{actual}" unless actual == expected
end

def wait_for
  sleep 0.02 until yield
end

# Sidekiq 7 has redis-client in place of redis-rb.
def pop_square(redis)
  return redis.blpop("squares") if Sidekiq::VERSION.to_i < 7

  redis.blocking_call(false, "BLPOP", "squares", 0)
end

def take_squares(count)
  Array.new(count) { Sidekiq.redis { |redis| pop_square(redis) }[1].to_i }.sort
end

def each_job_runs_once
  50.times { |n| Square.set(queue: n.even? ? "default" : "mail").perform_async(n) }
  Sidekiq::Client.push_bulk("class" => Square, "args" => (50...100).map { |n| [n] })
  check take_squares(100), (0...100).map { |n| n * n }
  check Sidekiq::Queue.all.map { |q| [q.name, q.size] }, [["default", 0], ["mail", 0]]
end

def failed_jobs_are_kept
  Broken.set(retry: 0).perform_async
  wait_for { Sidekiq::DeadSet.new.size == 1 }
  check Sidekiq::DeadSet.new.first["error_message"], "broken on purpose"
  Broken.perform_async
  wait_for { Sidekiq::RetrySet.new.size == 1 }
  Sidekiq::RetrySet.new.first.kill
  check [Sidekiq::RetrySet.new.size, Sidekiq::DeadSet.new.size], [0, 2]
end

def scheduled_jobs_run
  10.times { |n| Square.perform_in(ARGV.include?("scheduled") ? 1 : 3600, n) }
  Sidekiq::ScheduledSet.new.each(&:add_to_queue) unless ARGV.include?("scheduled")
  check take_squares(10), (0...10).map { |n| n * n }
end

def main
  urls = ENV.fetch("REDIS_URLS").split
  ENV["REDIS_URL"] = urls[0]
  workers = [1, 2].map do |node|
    spawn({ "REDIS_URL" => urls[node % urls.size] }, "sidekiq", "-r",
          File.expand_path(__FILE__), "-q", "default", "-q", "mail")
  end
  wait_for { Sidekiq::ProcessSet.new.size == 2 }
  each_job_runs_once
  failed_jobs_are_kept
  scheduled_jobs_run
  Process.kill("TERM", *workers)
  check Process.waitall.map { |_, status| status.exitstatus }, [0, 0]
  check Sidekiq::ProcessSet.new.size, 0
  check Sidekiq.redis { |redis| redis.llen("squares") }, 0
end

main unless Sidekiq.server?
