using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Net.Sockets;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Consistency;

/// <summary>Uses the CoreEngine-Token header over real HTTP, as a client behind a load balancer would.</summary>
public sealed class MiddlewareTests(ITestOutputHelper output)
{
    [Fact]
    public async Task The_response_cache_does_not_answer_a_token_with_an_older_page()
    {
        await using var farm = new Farm(1);
        await farm.StartAsync();
        Assert.Equal("for ", (await farm.GetAsync("/cached")).Body);
        string? token = (await farm.PostAsync("/group/a")).Token;
        Assert.NotNull(token);
        Assert.Equal($"for {token}", (await farm.GetAsync("/cached", token)).Body);

        using var page = await farm.Http.GetAsync(new Uri(farm.Hosts.UrlOf(1), "/cached"));
        Assert.NotNull(page.Headers.Age);
        Assert.Equal(["Accept-Language", Farm.Header], page.Headers.Vary);
    }

    [Fact]
    public async Task The_output_cache_does_not_answer_a_token_with_an_older_page()
    {
        await using var farm = new Farm(1);
        await farm.StartAsync();
        string older = (await farm.GetAsync("/output")).Body;
        string? token = (await farm.PostAsync("/group/a")).Token;

        Assert.NotEqual(older, (await farm.GetAsync("/output", token)).Body);
        Assert.Equal(older, (await farm.GetAsync("/output")).Body);
        Assert.NotEqual((await farm.GetAsync("/uncached")).Body, (await farm.GetAsync("/uncached")).Body);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_cut_off_instance_is_stale_only_for_a_document_without_the_header()
    {
        await using var memory = await InMemoryCluster.StartAsync(
            3, static options => options with { ProposalTimeout = TimeSpan.FromMinutes(1) });
        await using var farm = new Farm(3, memory);
        await farm.StartAsync();
        memory.Partition(3);

        // The proxy visits instances 1, 2 and 3 in turn, so every third request reaches the one that is cut off.
        string? first = (await farm.PostAsync("/group/a")).Token;
        string? token = (await farm.PostAsync("/document/a", first)).Token;
        Assert.Matches("^(NoLeader|NoQuorum)$", (await farm.GetAsync("/group/a")).Body);
        Assert.Equal("1", (await farm.GetAsync("/document/a", token)).Body);
        Assert.Equal("1", (await farm.GetAsync("/group/a", token)).Body);
        Assert.Equal("0", (await farm.GetAsync("/document/a")).Body);
        Assert.Equal("1", (await farm.GetAsync("/group/a", token)).Body);
        Assert.Equal("1", (await farm.GetAsync("/document/a", token)).Body);
        Answer refused = await farm.GetAsync("/group/a/20", token);
        Assert.Equal(new Answer(HttpStatusCode.ServiceUnavailable, "NotReached", token), refused);

        memory.Heal();
        for (int instance = 1; instance <= 3; instance++)
        {
            Assert.Equal("1", (await farm.GetAsync("/group/a", token)).Body);
        }

        for (int instance = 1; instance <= 3; instance++)
        {
            Assert.Equal("1", (await farm.GetAsync("/document/a", token)).Body);
        }
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("group")]
    [InlineData("document")]
    public async Task Ten_thousand_pairs_are_stale_only_for_a_document_without_the_header(string kind)
    {
        const int Clients = 20;
        const int PairsEach = 500;
        await using var farm = new Farm(3);
        await farm.StartAsync();

        async Task<int> CountStaleAsync(bool hasHeader) => (await Task.WhenAll(Enumerable.Range(0, Clients).Select(
            client => RunPairsAsync(farm, $"/{kind}/{hasHeader}{client}", PairsEach, hasHeader)))).Sum();

        int staleWith = await CountStaleAsync(hasHeader: true);
        int staleWithout = await CountStaleAsync(hasHeader: false);

        output.WriteLine($"{kind}: {staleWith} stale reads with the header, {staleWithout} without");
        Assert.Equal(0, staleWith);

        // A group is read linearizably for a client without a position.
        Assert.Equal(kind == "document", staleWithout > 0);
    }

    [Fact]
    public async Task An_invalid_header_gets_400_and_a_token_that_works()
    {
        await using var farm = new Farm(1);
        await farm.StartAsync();
        string valid = (await farm.PostAsync("/group/a")).Token!;
        (string Token, string Reason)[] cases =
        [
            ("%", "malformed"),
            (valid[..^2], "malformed"),
            ($"{valid}.", "malformed"),
            ($"{valid}, {valid}", "malformed"),
            ($"B{valid[1..]}", "later release"),
            (new string('A', 1025), "1024"),
            (string.Join('.', Enumerable.Repeat(valid, 400)), "8192"),
            (new ConsistencyContext(new ClusterId(9, 9)).ToString(), "another cluster"),
        ];

        foreach ((string token, string reason) in cases)
        {
            Answer answer = await farm.PostAsync("/group/a", token);
            Assert.Equal(HttpStatusCode.BadRequest, answer.Status);
            Assert.Contains(reason, answer.Body, StringComparison.Ordinal);
            Assert.Equal("1", (await farm.GetAsync("/group/a", answer.Token!)).Body);
        }

        // HttpClient would fold the two lines into one.
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, farm.Hosts.UrlOf(1).Port);
        string line = $"{Farm.Header}: {valid}\r\n";
        await socket.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"GET /plain HTTP/1.0\r\n{line}{line}\r\n"));
        using var reader = new StreamReader(socket.GetStream());
        Assert.Matches("(?s)^HTTP/1.1 400.*repeated", await reader.ReadToEndAsync());
    }

    [Fact]
    public async Task The_header_survives_errors_and_cors_and_a_late_result_fails_the_response()
    {
        await using var farm = new Farm(1);
        await farm.StartAsync();
        Engine engine = farm.Hosts[1].GetRequiredService<Engine>();
        Assert.Null((await farm.GetAsync("/plain")).Token);

        Answer failed = await farm.PostAsync("/throw");
        Assert.Equal((HttpStatusCode.InternalServerError, "failed"), (failed.Status, failed.Body));
        var context = new ConsistencyContext(engine.Cluster);
        Assert.True(context.TryJoin(failed.Token));
        Assert.Equal(ReadLevel.AtLeast, context.For(farm.Hosts.Group<Tally>()).Level);
        Assert.Equal(failed.Token, (await farm.GetAsync("/plain", failed.Token)).Token);

        foreach (string token in (string[])[failed.Token!, "invalid"])
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(farm.Hosts.UrlOf(1), "/group/a"));
            request.Headers.Add("Origin", Farm.Origin);
            request.Headers.Add(Farm.Header, token);
            using HttpResponseMessage response = await farm.Http.SendAsync(request);
            Assert.Equal([Farm.Header], response.Headers.GetValues("Access-Control-Expose-Headers"));
            Assert.Contains(Farm.Header, response.Headers.Vary);
        }

        _ = await Assert.ThrowsAsync<HttpRequestException>(() => farm.Http.PostAsync(
            new Uri(farm.Hosts.UrlOf(1), "/late"), null));
    }

    [Fact]
    public async Task A_token_from_before_a_restore_is_refused_once()
    {
        await using var farm = new Farm(1);
        await farm.StartAsync();
        string backup = Path.Combine(farm.Hosts.Root, "backup");
        string? token = (await farm.PostAsync("/document/a", (await farm.PostAsync("/group/a")).Token)).Token;
        await using (FileStream file = File.Create(backup))
        {
            _ = await farm.Hosts[1].GetRequiredService<Engine>().BackupAsync(file);
        }

        token = (await farm.PostAsync("/document/a", (await farm.PostAsync("/group/a", token)).Token)).Token;
        await farm.Hosts.StopAsync(1);
        Directory.Delete(farm.Hosts.DirectoryOf(1), recursive: true);
        farm.Hosts.Settings["RestoreFrom"] = backup;
        await farm.Hosts.StartAllAsync();

        foreach ((string path, string code) in new[] { ("/group/a", "NoHistory"), ("/document/a", "AnotherHistory") })
        {
            Answer refused = await farm.GetAsync(path, token);
            Assert.Equal(code, refused.Body);
            Assert.Equal("1", (await farm.GetAsync(path, refused.Token)).Body);
            Assert.Equal("2", (await farm.GetAsync(path, (await farm.PostAsync(path, token)).Token)).Body);
        }
    }

    /// <returns>How many reads lacked one of the client's writes.</returns>
    private static async Task<int> RunPairsAsync(Farm farm, string path, int pairs, bool hasHeader)
    {
        string? token = null;
        int stale = 0;
        for (int written = 1; written <= pairs; written++)
        {
            Answer write = await farm.PostAsync(path, token);
            Answer read = await farm.GetAsync(path, hasHeader ? write.Token : null);
            Assert.Equal((HttpStatusCode.OK, HttpStatusCode.OK), (write.Status, read.Status));
            stale += int.Parse(read.Body, CultureInfo.InvariantCulture) < written ? 1 : 0;
            token = hasHeader ? read.Token : null;
        }

        return stale;
    }
}
