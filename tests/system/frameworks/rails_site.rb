# Rails hides the cache's errors, so each write must be read back.
ENV["RAILS_ENV"] = "production"
require "rails"

class Site < Rails::Application
  config.root = Dir.pwd
  config.eager_load = false
  config.secret_key_base = "test"
  config.logger = Logger.new($stderr)
end

Site.initialize!
raise "the settings were not read" unless Rails.cache.class.name.include?("Redis")

$stdout.sync = true
(0..).each do |number|
  raise "a write failed" unless Rails.cache.write("page", number, expires_in: 600)
  raise "a read missed" unless Rails.cache.fetch("page") { :missed } == number

  puts number
  sleep 0.005
end
