# Each job runs. The worker loads this file too.
require "sidekiq"
require "./config/initializers/sidekiq"

Redis.silence_deprecations = true

class Touch
  include Sidekiq::Worker

  def perform(number)
    File.write("job-#{number}", "")
  end
end

unless Sidekiq.server?
  spawn("sidekiq", "-r", File.expand_path(__FILE__), out: :err)
  $stdout.sync = true
  (0..).each do |number|
    Touch.perform_async(number)
    sleep 0.01 until File.exist?("job-#{number}")
    puts number
  end
end
