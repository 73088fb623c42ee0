using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: the calls of other languages keep a replica's limits. Method: one real HTTP/2 connection.</summary>
public sealed partial class UnaryTests : IAsyncLifetime
{
    private readonly ClientSite _site =
        new(1, static it => it.AddGroup<Notes>("notes").AddGroup<Labels>("labels"));
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly GrpcChannel _channel;
    private readonly Replica.ReplicaClient _replica;

    public UnaryTests()
    {
        _channel = GrpcChannel.ForAddress($"http://{_site.PortOf(1)}", new() { HttpClient = _http });
        _replica = new(_channel);
    }

    private ReplicaBudget Budget => _site.ServerOf(1).Budget;

    public ValueTask InitializeAsync() => new(_site.Hosts.StartAllAsync());

    public ValueTask DisposeAsync()
    {
        _channel.Dispose();
        _http.Dispose();
        return _site.DisposeAsync();
    }

    [Fact]
    public async Task A_missing_or_ambiguous_value_is_an_invalid_argument()
    {
        foreach (Key key in new Key[] { new(), new() { Text = "a", Low = 1 } })
        {
            CommandRequest command = Append();
            (command.Key, key.RetentionSeconds) = (key, 300);
            await ExpectAsync(StatusCode.InvalidArgument, _replica.CommandAsync(command).ResponseAsync);
        }

        (QueryRequest hex, QueryRequest past) = (Find(), Find());
        hex.Unless = ByteString.CopyFrom(new byte[64]);
        past.Freshness = new() { Level = Freshness.Types.Level.AsOf };
        await ExpectAsync(StatusCode.InvalidArgument, _replica.QueryAsync(hex).ResponseAsync);
        await ExpectAsync(StatusCode.InvalidArgument, _replica.QueryAsync(past).ResponseAsync);
        Assert.Equal("null", (await _replica.QueryAsync(Find())).Result.ToStringUtf8());
    }

    [Fact]
    public async Task A_command_runs_only_before_its_absolute_limit()
    {
        CommandRequest command = Append();
        foreach (long past in new[] { long.MinValue, Ambient.UtcNow.AddHours(-1).ToUnixTimeMilliseconds() })
        {
            command.NotAfterUnixMs = past;
            await ExpectAsync(StatusCode.DeadlineExceeded, _replica.CommandAsync(command).ResponseAsync);
        }

        command.NotAfterUnixMs = Ambient.UtcNow.AddHours(1).ToUnixTimeMilliseconds();
        Assert.Equal("\"x\"", (await _replica.CommandAsync(command)).Result.ToStringUtf8());
        command.NotAfterUnixMs = long.MaxValue;
        Assert.Equal("\"xx\"", (await _replica.CommandAsync(command)).Result.ToStringUtf8());
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_key_outlasts_an_attempt_that_the_network_has_held()
    {
        CommandRequest command = Append();
        command.Key = new() { Text = "held", RetentionSeconds = 1 };
        _ = await _replica.CommandAsync(command);

        // Keys expire by the timestamps in the log, so other commands move the time on.
        for (int i = 0; i < 3; i++)
        {
            await Task.Delay(TimeSpan.FromSeconds(1));
            _ = await _replica.CommandAsync(Append(""));
        }

        Assert.Equal("\"x\"", (await _replica.CommandAsync(command)).Result.ToStringUtf8());
        command.Key = new() { Text = "week", RetentionSeconds = 7 * 24 * 3600 };
        Assert.Equal("\"xx\"", (await _replica.CommandAsync(command)).Result.ToStringUtf8());
        command.Key.RetentionSeconds++;
        await ExpectAsync(StatusCode.InvalidArgument, _replica.CommandAsync(command).ResponseAsync);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_connection_that_sends_nothing_is_closed_while_a_key_lasts()
    {
        using var socket = new System.Net.Sockets.TcpClient();
        await socket.ConnectAsync(IPEndPoint.Parse($"{_site.PortOf(1)}"));

        Task closed = socket.GetStream().CopyToAsync(Stream.Null);

        Assert.Null(await Record.ExceptionAsync(() => closed.WaitAsync(TimeSpan.FromSeconds(50))));
    }

    [Fact]
    public async Task A_result_names_no_comparer()
    {
        const string Plain = """[{"é":1},{"A":1,"a":2}]""";
        var query = new QueryRequest { Group = "labels", Method = "All" };
        Assert.Equal(Plain, (await _replica.QueryAsync(query)).Result.ToStringUtf8());

        query.Unless = ByteString.CopyFrom(SHA256.HashData(ByteString.CopyFromUtf8(Plain).Span));
        Task<QueryReply> changed = _replica.QueryAsync(query).ResponseAsync;
        CommandReply added = await _replica.CommandAsync(new CommandRequest { Group = "labels", Method = "Add" });

        Assert.Equal("""[{"é":2},{"A":1,"a":2}]""", added.Result.ToStringUtf8());
        Assert.Equal(added.Result, (await changed).Result);
    }

    [Fact]
    public async Task A_reply_has_no_type_hints()
    {
        CommandReply reply = await _replica.CommandAsync(new CommandRequest { Group = "labels", Method = "Pay" });

        Assert.Equal(
            """{"Item1":"paid","Item2":"1970-01-01T00:00:00+00:00","Item3":{"$as":"key"}}""",
            reply.Result.ToStringUtf8());
    }

    [Fact]
    public Task A_compressed_call_is_refused() => ExpectAsync(
        StatusCode.Unimplemented,
        _replica.CommandAsync(Append(), new Metadata { { "grpc-internal-encoding-request", "gzip" } }).ResponseAsync);

    [Fact]
    public async Task A_command_passes_as_many_waiting_queries_as_a_connection_may_have()
    {
        QueryRequest query = Find();
        query.Unless = ByteString.CopyFrom(SHA256.HashData((await _replica.QueryAsync(query)).Result.Span));

        Task<QueryReply>[] waiting =
            [.. Enumerable.Range(0, ClientLimits.WatchesMax + 1).Select(_ => _replica.QueryAsync(query).ResponseAsync)];

        Task<QueryReply> excess = await Task.WhenAny(waiting);
        await ExpectAsync(StatusCode.ResourceExhausted, excess);
        Assert.Equal(CommandReply.Types.Outcome.Applied, (await _replica.CommandAsync(Append())).Outcome);
        Assert.All(
            await Task.WhenAll(waiting.Except([excess])), static it => Assert.Equal("\"x\"", it.Result.ToStringUtf8()));
    }

    [Fact]
    public async Task Unread_replies_count_until_their_caller_leaves()
    {
        QueryRequest large = Find();
        (large.Method, large.Arguments) = ("Padding", ByteString.CopyFromUtf8("{\"Length\":3000000}"));
        byte[] frame = [.. Prefix(large.CalculateSize()), .. large.ToByteArray()];
        List<HttpResponseMessage> unread = [];
        for (int i = 0; i < 15; i++)
        {
            using var content = new ByteArrayContent(frame);
            unread.Add(await PostAsync("Query", content, default));
        }

        Assert.Equal(["8"], unread[^1].Headers.GetValues("grpc-status"));
        Assert.InRange(Budget.Used, 30_000_000, ClientLimits.ConnectionBytesMax + ClientLimits.ResultBytesMax);
        Assert.Equal(CommandReply.Types.Outcome.Applied, (await _replica.CommandAsync(Append())).Outcome);
        unread.ForEach(static it => it.Dispose());
        await UntilAsync(() => Budget.Used == 0);
    }

    [Theory]
    [InlineData("Command")]
    [InlineData("Connect")]
    public async Task A_message_counts_while_it_arrives(string method)
    {
        using var leave = new CancellationTokenSource();

        Task call = BeginLargestAsync(method, leave.Token);

        await UntilAsync(() => Budget.Used >= ClientLimits.MessageBytesMax);
        await leave.CancelAsync();
        await UntilAsync(() => Budget.Used == 0);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
    }

    [Fact]
    public async Task A_request_beyond_the_connections_share_is_refused_before_it_has_arrived()
    {
        using var leave = new CancellationTokenSource();
        for (int i = 1; i * ClientLimits.MessageBytesMax < 36 * ClientLimits.MiB; i++)
        {
            _ = BeginLargestAsync("Command", leave.Token);
            await UntilAsync(() => Budget.Used >= i * ClientLimits.MessageBytesMax);
        }

        CommandRequest large = Append(new string('x', 100_000));

        await ExpectAsync(StatusCode.ResourceExhausted, _replica.CommandAsync(large).ResponseAsync);
        Assert.Equal("\"x\"", (await _replica.CommandAsync(Append())).Result.ToStringUtf8());
        await leave.CancelAsync();
    }

    private static CommandRequest Append(string text = "x") => new()
    {
        Group = "notes",
        Method = "Append",
        Arguments = ByteString.CopyFromUtf8($$"""{"Key":"k","Text":"{{text}}"}"""),
    };

    private static QueryRequest Find() =>
        new() { Group = "notes", Method = "Find", Arguments = ByteString.CopyFromUtf8("""{"Key":"k"}""") };

    private static byte[] Prefix(int length)
    {
        byte[] prefix = new byte[5];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), length);
        return prefix;
    }

    private static async Task ExpectAsync(StatusCode status, Task call) =>
        Assert.Equal(status, (await Assert.ThrowsAsync<RpcException>(() => call)).StatusCode);

    private async Task BeginLargestAsync(string method, CancellationToken token)
    {
        using var content = new UnfinishedContent(Prefix(ClientLimits.MessageBytesMax));
        using HttpResponseMessage response = await PostAsync(method, content, token);
    }

    private async Task<HttpResponseMessage> PostAsync(string method, HttpContent content, CancellationToken token)
    {
        content.Headers.ContentType = new("application/grpc");
        using var request =
            new HttpRequestMessage(HttpMethod.Post, $"http://{_site.PortOf(1)}/coreengine.v1.Replica/{method}")
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
                Content = content,
            };
        return await _http.SendAsync(
            request, method is "Query" ? HttpCompletionOption.ResponseHeadersRead : default, token);
    }

    [Replicated]
    internal sealed partial class Labels
    {
        private int _count = 1;

        [Command]
        public IReadOnlyDictionary<string, int>[] Add()
        {
            _count++;
            return All();
        }

        [Command]
        public (string State, DateTimeOffset At, Dictionary<string, string> Notes) Pay() =>
            ("paid", DateTimeOffset.UnixEpoch.AddDays(_count - 1), new() { ["$as"] = "key" });

        [Query]
        public IReadOnlyDictionary<string, int>[] All() =>
        [
            new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase) { ["é"] = _count },
            new Dictionary<string, int> { ["A"] = 1, ["a"] = 2 },
        ];
    }

    private sealed class UnfinishedContent(byte[] start) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, default);

        protected override async Task SerializeToStreamAsync(
            Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            await stream.WriteAsync(start, cancellationToken);
            await stream.FlushAsync(cancellationToken);
            await new TaskCompletionSource().Task.WaitAsync(cancellationToken);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
