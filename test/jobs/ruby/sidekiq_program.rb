# frozen_string_literal: true

# `produce|work URL...`: Sidekiq's side of failover_run.ts, with its default settings. Several URLs are those of sentinels.
require 'sidekiq'
require 'sidekiq/cli'

PRODUCERS = 4

# Says that it has run.
class Count
  include Sidekiq::Worker

  def perform(number)
    $stdout.syswrite("done #{number}\n")
  end
end

def add(number)
  Count.perform_async(number)
  $stdout.syswrite("added #{number}\n")
rescue StandardError => e
  warn e.inspect
  $stdout.syswrite("refused #{number}\n")
end

def produce
  numbers = Queue.new
  PRODUCERS.times { Thread.new { loop { add(numbers.pop) } } }
  $stdin.each_line do |line|
    first, last = line.split.map(&:to_i)
    (first...last).each { |number| numbers << number }
  end
end

def work
  Sidekiq.logger = Sidekiq::Logger.new($stderr, level: :warn)
  cli = Sidekiq::CLI.instance
  cli.parse(['--require', __FILE__])
  cli.run(boot_app: false)
end

role, *urls = ARGV
sentinels = urls.map { |url| { host: URI(url).host, port: URI(url).port } }
Redis.silence_deprecations = true
Sidekiq.redis = urls.one? ? { url: urls[0] } : { url: 'redis://mymaster', sentinels: sentinels, role: :master }
role == 'produce' ? produce : work
