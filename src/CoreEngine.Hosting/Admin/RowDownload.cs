using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.Typed.Rows;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Hosting.Admin;

/// <summary>Sends rows from one committed version. Commands continue, however slowly the client reads.</summary>
internal static class RowDownload
{
    private const int ChunkLength = 16 * 1024;

    internal static async Task SendAsync(Engine engine, string[] words, HttpResponse response, CancellationToken token)
    {
        bool allowsStale = words is ["stale", ..];
        var request = RowRequest.Parse(allowsStale ? words[1..] : words);
        Group group = engine.Groups.FirstOrDefault(it => it.Name == request.Group)
            ?? throw request.UnknownGroup(engine.Groups.Select(static it => it.Name));
        RowMachine machine = group.Runtime.Sessions.Rows as RowMachine ?? throw request.NoRows(isKnown: true);
        QueryResult<RowVersion> read = await RowQueries
            .CaptureAsync(group, machine, allowsStale ? Read.Local : Read.Linearizable, token).ConfigureAwait(false);
        AdminCommand.Require(
            read.IsGranted,
            StatusCodes.Status409Conflict,
            $"{read.Point.Refusal}{(allowsStale ? "" : "; --allow-stale reads without a quorum")}");

        ulong index = read.Point.Index;
        IEnumerable<string> lines = request.Run(read.Value!, index);
        string source = $"group '{group.Name}' at index {index}, from replica {engine.Replica}"
            + (allowsStale ? ", which may lack recent writes" : "");
        response.ContentType = AdminCommand.Lines;
        var chunk = new StringBuilder(new JsonObject { ["progress"] = source }.ToJsonString()).Append('\n');
        foreach (string line in lines)
        {
            if (chunk.Append(line).Append('\n').Length >= ChunkLength)
            {
                await response.WriteAsync(chunk.ToString(), token).ConfigureAwait(false);
                _ = chunk.Clear();
            }
        }

        await response.WriteAsync($"{chunk}{{\"result\":\"complete\",\"index\":{index}}}\n", token)
            .ConfigureAwait(false);
    }
}
