using System;
using System.Collections.Generic;
using System.IO;
using System.Net.Http;
using System.Net.Http.Json;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using Google.Protobuf;
using Grpc.Net.Client;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Load.Width;

/// <summary>The generated calls of <see cref="Notes"/> or <see cref="SqlNotes"/>, on a replica or a client.</summary>
internal sealed record NoteCalls(
    Func<int, string, ValueTask<CommandResult<int>>> Put,
    Func<int, ValueTask<QueryResult<Note[]>>> Page,
    Func<int, CancellationToken, IAsyncEnumerable<Note[]>> Watch)
{
    internal static NoteCalls Of(IServiceProvider services, string group)
    {
        if (group == WebHosts.Sqlite)
        {
            var sql = services.GetRequiredService<IGroup<SqlNotes>>();
            return new((id, text) => sql.PutAsync(id, text), count => sql.PageAsync(count), sql.WatchPageAsync);
        }

        var notes = services.GetRequiredService<IGroup<Notes>>();
        return new((id, text) => notes.PutAsync(id, text), count => notes.PageAsync(count), notes.WatchPageAsync);
    }
}

/// <summary>The same calls through any interface, with their results decoded.</summary>
/// <param name="Put">Returns whether it was applied.</param>
internal sealed record NoteCaller(
    Func<int, string, ValueTask<bool>> Put,
    Func<int, ValueTask<Note[]?>> Page,
    Func<int, CancellationToken, IAsyncEnumerable<Note[]?>> Watch)
{
    internal static NoteCaller Of(NoteCalls calls) => new(
        async (id, text) => (await calls.Put(id, text)).Status == CommandStatus.Applied,
        async count => (await calls.Page(count)).Value,
        calls.Watch);

    internal static NoteCaller OverHttp(HttpClient http, string url)
    {
        return new(PutAsync, count => new(http.GetFromJsonAsync<Note[]>($"{url}/{count}")), WatchAsync);

        async ValueTask<bool> PutAsync(int id, string text)
        {
            using HttpResponseMessage reply = await http.PutAsJsonAsync($"{url}/{id}", new Note(id, text, 0));
            return reply.IsSuccessStatusCode;
        }

        async IAsyncEnumerable<Note[]?> WatchAsync(int count, [EnumeratorCancellation] CancellationToken end)
        {
            await using Stream events = await http.GetStreamAsync(new Uri($"{url}/{count}/live"), end);
            await foreach (SseItem<Note[]?> item in SseParser.Create(
                events, static (_, json) => JsonSerializer.Deserialize<Note[]>(json, JsonSerializerOptions.Web))
                .EnumerateAsync(end))
            {
                yield return item.Data;
            }
        }
    }

    internal static NoteCaller OverGrpc(GrpcChannel channel, string group)
    {
        var replica = new Replica.ReplicaClient(channel);
        return new(PutAsync, async count => Decode(await replica.QueryAsync(PageOf(count))), WatchAsync);

        static ByteString Encode<T>(T arguments) =>
            UnsafeByteOperations.UnsafeWrap(JsonSerializer.SerializeToUtf8Bytes(arguments));

        static Note[]? Decode(QueryReply reply) =>
            reply.IsGranted ? JsonSerializer.Deserialize<Note[]>(reply.Result.Span) : null;

        QueryRequest PageOf(int count) =>
            new() { Group = group, Method = "Page", Arguments = Encode(new { Count = count }) };

        async ValueTask<bool> PutAsync(int id, string text)
        {
            var request =
                new CommandRequest { Group = group, Method = "Put", Arguments = Encode(new { Id = id, Text = text }) };
            return (await replica.CommandAsync(request)).Outcome == CommandReply.Types.Outcome.Applied;
        }

        async IAsyncEnumerable<Note[]?> WatchAsync(int count, [EnumeratorCancellation] CancellationToken end)
        {
            for (QueryRequest request = PageOf(count); ;)
            {
                QueryReply reply = await replica.QueryAsync(request, cancellationToken: end);
                yield return Decode(reply);
                request.Unless = ByteString.CopyFrom(SHA256.HashData(reply.Result.Span));
            }
        }
    }
}
