# Sidekiq: produce jobs until the key "stop" exists. Each must run once, and the
# worker, which loads this file too, must stay up. The argument is the time
# between two bursts of BURST jobs, in ms.
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true
KEY = "runs:sidekiq".freeze
BURST = Integer(ENV.fetch("BURST", 1))
BACKLOG = [100, 2 * BURST].max

class CountRun
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.hincrby(KEY, number, 1) }
  end
end

def runs
  Sidekiq.redis { |redis| redis.hlen(KEY) }
end

def main
  urls = ENV.fetch("REDIS_URLS").split
  ENV["REDIS_URL"] = urls[0]
  worker = spawn({ "REDIS_URL" => urls[1 % urls.size] }, "sidekiq", "-r",
                 File.expand_path(__FILE__), out: File::NULL)
  total = 0
  until Sidekiq.redis { |redis| redis.get("stop") } && runs == total
    raise "the worker has exited" if Process.wait(worker, Process::WNOHANG)

    unless Sidekiq.redis { |redis| redis.get("stop") } || total - runs >= BACKLOG
      BURST.times { |offset| CountRun.perform_async(total + offset) }
      total += BURST
    end
    sleep Float(ARGV.fetch(0, 5)) / 1000
  end
  raise "a job ran twice" unless Sidekiq.redis { |redis| redis.hvals(KEY) }.uniq == ["1"]
  raise "a job failed" unless Sidekiq::RetrySet.new.size.zero?

  puts "#{KEY} #{total}"
end

main unless Sidekiq.server?
