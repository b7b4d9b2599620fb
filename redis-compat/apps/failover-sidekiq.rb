# Sidekiq, working for ever through SENTINELS. The worker process loads this
# file too. See README.
require "sidekiq"

$stdout.sync = true
options = {
  url: "redis://any-name", password: ENV.fetch("PASSWORD"), network_timeout: 1,
  sentinels: ENV.fetch("SENTINELS").split.map do |address|
    host, port = address.split(":")
    { host: host, port: port.to_i }
  end
}
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.configure_server { |config| config.redis = options }
Sidekiq.logger.level = Logger::WARN

class Report
  include Sidekiq::Worker

  def perform(start)
    $stdout.write("ok #{start} #{Time.now.to_f}\n")
  end
end

unless Sidekiq.server?
  worker = spawn("sidekiq", "-c", "2", "-r", File.expand_path(__FILE__))
  until Process.wait(worker, Process::WNOHANG)
    begin
      Report.perform_async(Time.now.to_f)
    rescue Redis::BaseError => e
      puts "error #{e.inspect}"
    end
    sleep 0.05
  end
end
