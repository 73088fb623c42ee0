using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Tests.Clients;
using CoreEngine.Model;
using CoreEngine.Typed;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Data.Sqlite;
using Xunit;
using static CoreEngine.Hosting.Tests.Clients.ClientSite;

namespace CoreEngine.Hosting.Tests.Replicated;

/// <summary>Goal: a rejection keeps its type on every way to its caller, and the type chooses the HTTP status.
/// </summary>
[SuppressMessage("Design", "CA1032", Justification = "only these tests throw them")]
[SuppressMessage("Design", "CA1064", Justification = "only these tests throw them")]
public sealed partial class RejectionTests
{
    private static readonly IdempotencyKey Key = IdempotencyKey.Of("a", TimeSpan.FromHours(1));

    [SimulatedFact]
    public async Task The_type_reaches_a_replica_a_client_and_a_retry()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Purse>("purse"));
        foreach (int caller in new[] { 1, 2, A })
        {
            CommandResult<long> result = await site.Hosts.Group<Purse>(caller).SpendAsync("frozen", Key);

            Assert.Equal((caller != 1, "frozen"), (result.Receipt.IsRepeat, result.Error));
            Assert.True(result.IsRejectedWith<FrozenException>() && result.IsRejectedWith<PurseException>());
            Assert.True(result.IsRejectedWith<CommandRejectedException>() && result.IsRejectedWith<Exception>());
            Assert.False(result.IsRejectedWith<EmptyException>());
            Assert.Equal((423, "urn:frozen", "frozen"), ProblemOf(result.ToHttpResult()));
            Assert.False((await site.Hosts.Group<Purse>(caller).SpendAsync("")).IsRejectedWith<Exception>());
        }
    }

    [SimulatedFact]
    public async Task The_nearest_declaration_chooses_the_status()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Purse>("purse"), 1, static app =>
            app.MapPost("/{why}", static async (string why, IGroup<Purse> purse) =>
                (await purse.SpendAsync(why)).ToHttpResult()));
        (string Why, int Status, string Type)[] cases =
            [("empty", 402, "Empty"), ("overdrawn", 402, "Empty"), ("other", 400, "Purse"), ("plain", 409, "https:")];
        foreach (int caller in new[] { 1, A })
        {
            using HttpClient http = site.Hosts.CreateClient(caller);
            foreach ((string why, int status, string type) in cases)
            {
                using HttpResponseMessage response = await http.PostAsync(new Uri(why, UriKind.Relative), null);
                JsonElement problem = JsonElement.Parse(await response.Content.ReadAsStringAsync());
                Assert.Equal((status, why), ((int)response.StatusCode, problem.GetProperty("detail").GetString()));
                Assert.Equal(type, problem.GetProperty("type").GetString()!.Split('/')[0]);
            }

            Assert.Equal(410, ProblemOf((await site.Hosts.Group<Purse>(caller).CloseAsync()).ToHttpResult()).Status);
        }
    }

    [SimulatedFact]
    public async Task A_query_returns_a_declared_exception_and_throws_any_other()
    {
        await using ClientSite site = await StartAsync(static it => it.AddGroup<Purse>("purse"), 1);
        foreach (IGroup<Purse> purse in new[] { 1, A }.Select(site.Hosts.Group<Purse>))
        {
            QueryResult<string> missing = await purse.OwnerAsync("missing");

            Assert.True(missing.IsRejectedWith<FileNotFoundException>() && !missing.IsGranted);
            Assert.Equal((404, "IO", "missing"), ProblemOf(missing.ToHttpResult()));
            Assert.Contains("missing", Assert.Throws<InvalidOperationException>(() => missing.Value).Message);
            Assert.Equal("ann", (await purse.OwnerAsync("")).Value);
            _ = await Assert.ThrowsAsync<FormatException>(async () => await purse.OwnerAsync("bug"));
        }
    }

    [SimulatedFact]
    public async Task A_database_keeps_the_type()
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Vault>("vault"));
        await cluster.StartAllAsync();

        Assert.Equal((402, "Empty", "empty"), ProblemOf((await cluster.Group<Vault>().TakeAsync()).ToHttpResult()));
    }

    [SimulatedFact]
    public async Task A_group_that_may_have_an_older_member_keeps_only_the_text()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1, static it => it with { FeatureLevel = 7 });
        IGroup<Purse> purse = (await cluster.OpenGroupAsync("purse", static () => new Purse()))[1].As<Purse>();

        CommandResult<long> result = await purse.SpendAsync("empty", Key);

        Assert.Equal(("Rejected: empty", 409), (result.ToString(), ProblemOf(result.ToHttpResult()).Status));
    }

    [SimulatedFact]
    public async Task A_proof_has_only_the_text()
    {
        await using var cluster = new HostCluster(4, static it => it.AddGroup<Purse>("purse"));
        await cluster.PrepareHotStuffAsync("purse");
        await cluster.StartAllAsync();
        CommandResult<long> result = await cluster.Group<Purse>().SpendAsync("empty", Key);
        var proof = await cluster.Group<Purse>().Group.GetOutcomeProofAsync(result.Receipt.Coordinate);

        Assert.True(result.IsRejectedWith<EmptyException>());
        Assert.True(proof.Proof!.ToBytes().AsSpan().IndexOf("EmptyException"u8) < 0);
    }

    [Fact]
    public async Task Other_languages_get_the_names()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Purse>("purse"));
        await site.Hosts.StartAllAsync();
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var channel = GrpcChannel.ForAddress($"http://{site.PortOf(1)}", new() { HttpClient = http });
        var replica = new Replica.ReplicaClient(channel);

        CommandReply reply = await replica.CommandAsync(new() { Group = "purse", Method = "Close" });
        RpcException thrown = await Assert.ThrowsAsync<RpcException>(async () => await replica.QueryAsync(
            new() { Group = "purse", Method = "Owner", Arguments = ByteString.CopyFromUtf8("""{"Why":"bug"}""") }));

        Assert.Equal("closed", reply.Error);
        Assert.Equal(
            [typeof(EmptyException).FullName, typeof(PurseException).FullName, "CoreEngine.CommandRejectedException"],
            reply.Exception.Types_);
        Assert.Equal("System.FormatException", thrown.Trailers.GetValue("exception-type"));
    }

    [Fact]
    public void A_bug_is_status_500_without_its_message()
    {
        CommandResult<long> result = RoundTrip(new FormatException("secret"));
        (int? status, _, string? detail) = ProblemOf(result.ToHttpResult());

        Assert.Equal((500, "secret"), (status, result.Error));
        Assert.DoesNotContain("secret", detail, StringComparison.Ordinal);
        Assert.Equal("Rejected: secret (System.FormatException)", result.ToString());
        Assert.False(Purse.Methods.Spend.Bind(default).Expects(new FormatException()));
        Assert.True(Purse.Methods.Owner.Bind(default).Expects(new FileNotFoundException()));
    }

    [Fact]
    public void Any_exception_can_be_written_and_a_plain_one_keeps_its_old_bytes()
    {
        Assert.Equal("\u0002no"u8, ReplyCodec.WriteFailure(new(), new CommandRejectedException("no")));
        Assert.Equal("", RoundTrip(new OddException<int>(static () => null!)).Error);
        Assert.Equal(4096, RoundTrip(new OddException<int>(static () => new('\ud800', 100_000))).Error!.Length);

        CommandResult<long> result = RoundTrip(new OddException<int>(static () => throw new FormatException()));
        Assert.True(result.IsRejectedWith<OddException<int>>() && !result.IsRejectedWith<OddException<long>>());
    }

    private static CommandResult<long> RoundTrip(Exception error) => ReplyCodec.Read(
        new() { Outcome = Outcome.Committed },
        ReplyCodec.WriteFailure(new ArrayBufferWriter<byte>(), error),
        Purse.Methods.Spend.Result);

    private static (int? Status, string? Type, string? Detail) ProblemOf(IResult result)
    {
        var problem = (ProblemDetails)((IValueHttpResult)result).Value!;
        return (problem.Status, problem.Type, problem.Detail);
    }

    [Replicated(Deterministic = true), Rejects<PurseException>(400), Rejects<EmptyException>(402)]
    internal sealed partial class Purse
    {
        private readonly string _owner = "ann";
        private long _spent;

        [Command, Rejects<FrozenException>(423, ProblemType = "urn:frozen")]
        public long Spend(string why) => why switch
        {
            "frozen" => throw new FrozenException(why),
            "empty" => throw new EmptyException(why),
            "overdrawn" => throw new OverdrawnException(why),
            "other" => throw new PurseException(why),
            "plain" => throw new CommandRejectedException(why),
            _ => ++_spent,
        };

        [Command, Rejects<EmptyException>(410)]
        public void Close() => _spent = _spent < 0 ? 0 : throw new EmptyException("closed");

        [Query, Rejects<IOException>(404)]
        public string Owner(string why) => why switch
        {
            "missing" => throw new FileNotFoundException(why),
            "bug" => throw new FormatException(why),
            _ => _owner,
        };
    }

    [Replicated]
    internal sealed partial class Vault(EngineOptions options)
        : ReplicatedDatabase(() => new SqliteConnection($"Data Source={Path.Combine(options.Directory, "vault.db")}"))
    {
        protected override string Schema => "CREATE TABLE coins (id INTEGER PRIMARY KEY)";

        [Command, Rejects<EmptyException>(402)]
        public int Take() =>
            Execute("DELETE FROM coins") is > 0 and int taken ? taken : throw new EmptyException("empty");
    }

    internal class PurseException(string message) : CommandRejectedException(message);

    internal class EmptyException(string message) : PurseException(message);

    internal sealed class OverdrawnException(string message) : EmptyException(message);

    internal sealed class FrozenException(string message) : PurseException(message);

    private sealed class OddException<T>(Func<string> message) : Exception
    {
        public override string Message => message();
    }
}
