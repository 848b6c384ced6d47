# An API behind Rack::MethodOverride, as in every Rails application. It responds with the method and
# the path that it would route by. The script prints its port, and stops at the end of its input.
require "rack"
require "stringio"
require "webrick"

APP = Rack::MethodOverride.new(lambda do |env|
  path = Rack::Utils.clean_path_info(Rack::Utils.unescape_path(env["PATH_INFO"]))
  [200, {}, ["#{env["REQUEST_METHOD"]} #{path}"]]
end)

class Servlet < WEBrick::HTTPServlet::AbstractServlet
  def service(request, response)
    path, query = request.unparsed_uri.split("?", 2)
    env = request.meta_vars.compact.merge(
      "PATH_INFO" => path, "QUERY_STRING" => query.to_s,
      "rack.input" => StringIO.new(request.body.to_s.b), "rack.errors" => StringIO.new
    )
    response.body = APP.call(env)[2].join
  end
end

server = WEBrick::HTTPServer.new(
  BindAddress: "127.0.0.1", Port: 0, Logger: WEBrick::Log.new(File::NULL), AccessLog: [],
  AcceptCallback: ->(socket) { socket.setsockopt(:TCP, :NODELAY, true) }
)
server.mount("/", Servlet)
Thread.new { server.start }
puts server.config[:Port]
$stdout.flush
$stdin.read
