# Sidekiq's jobs: each notes its number. URL says where Redis is.
require 'sidekiq'
require 'sidekiq/api'

PLACE = { url: ENV.fetch('URL'), network_timeout: 120 }.freeze
Sidekiq.configure_server { |c| c.redis = PLACE }
Sidekiq.configure_client { |c| c.redis = PLACE }

class Job
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |r| r.zincrby('done', 1, number) }
  end
end

if ENV['PUSH']
  (0...ENV['PUSH'].to_i).each_slice(1000) { |n| Sidekiq::Client.push_bulk('class' => Job, 'args' => n.map { |i| [i] }) }
  Job.perform_in(1, ENV['PUSH'].to_i) # and one that has to wait
end
