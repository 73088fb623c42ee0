using System;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Keeps the names <c>a/b</c> and <c>a%2Fb</c> from sharing a room.</summary>
/// <remarks>ASP.NET Core decodes a path except for its slashes, so both arrive as <c>a%2Fb</c>. The second is refused,
/// unless an earlier release stored the room, whose users may know it by either name.</remarks>
internal static class EncodedSlashes
{
    internal const string Refusal = "A room name cannot contain %2F, which stands for a slash. Choose another name.";

    private const string Slash = "%2F";
    private const string FlagName = "meansSlash";

    /// <summary>Whether the client meant the three characters, and so encoded their percent sign.</summary>
    internal static bool AreLiteral(HttpContext context, string name) =>
        CountIn(name) > 0
        && context.Features.Get<IHttpRequestFeature>() is { RawTarget.Length: > 0 } request
        && CountIn(request.PathBase) + CountIn(request.Path) > CountIn(request.RawTarget.Split('?')[0]);

    /// <summary>Records that a room without content is one of this release.</summary>
    internal static async Task RecordAsync(Document document, CancellationToken token)
    {
        if (CountIn(document.Name) > 0 && await ReadAsync(document, token).ConfigureAwait(false) is (false, false))
        {
            Outcomes.Require(await document.Flag(FlagName).SetAsync(true, 1, token).ConfigureAwait(false));
        }
    }

    internal static async Task<bool> MayBeLiteralAsync(Document document, CancellationToken token) =>
        await ReadAsync(document, token).ConfigureAwait(false) is (HasContent: true, MeansSlash: false);

    private static int CountIn(string text) => text.ToUpperInvariant().AsSpan().Count(Slash);

    /// <summary>The flag is written before any content, so it is read afterwards.</summary>
    private static async Task<(bool HasContent, bool MeansSlash)> ReadAsync(
        Document document, CancellationToken token) => (
        Outcomes.Granted(await document.Fields(RoomStore.FieldsName).CountAsync(default, token).ConfigureAwait(false))
            > 0,
        Outcomes.Granted(await document.Flag(FlagName).ReadAsync(default, token).ConfigureAwait(false)));
}
