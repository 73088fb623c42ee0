using System;
using System.Collections.Generic;
using System.Security.Claims;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Yjs.Rooms;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Yjs;

/// <summary>What a connection may do in a room.</summary>
public enum YjsAccess
{
    /// <summary>The connection is closed with code 4403.</summary>
    Denied = 0,

    /// <summary>The client receives edits and shares its presence. It cannot edit or create the room.</summary>
    ReadOnly = 1,

    /// <summary>The client can also edit the room, which is created unless it exists or was deleted.</summary>
    ReadWrite = 2,
}

/// <summary>An update that this replica has stored.</summary>
public sealed class YjsChange(string room, ReadOnlyMemory<byte> update, string? user)
{
    /// <summary>The room's name.</summary>
    public string Room => room;

    /// <summary>The new edits, or in a repetition the whole room, for <c>Y.applyUpdate</c>. The receiver may keep the
    /// bytes.</summary>
    public ReadOnlyMemory<byte> Update => update;

    /// <summary>The user who sent the update, or null if there is none.</summary>
    public string? User => user;
}

/// <summary>Settings of <see cref="YjsExtensions.MapYjs"/>.</summary>
public sealed record YjsOptions
{
    /// <summary>Decides a request's access to a room, when it connects and then every five minutes. If it is null,
    /// the endpoint needs a policy or <c>AllowAnonymous</c>, and every request that passes can read and write every
    /// room.</summary>
    public Func<HttpContext, string, ValueTask<YjsAccess>>? Authorize { get; init; }

    /// <summary>Names a connection's user, after <see cref="Authorize"/>. By default it is the name identifier claim,
    /// the <c>sub</c> claim or the identity's name, in that order.</summary>
    public Func<HttpContext, string?> IdentifyUser { get; init; } = static context =>
        (context.User.FindFirst(ClaimTypes.NameIdentifier) ?? context.User.FindFirst("sub"))?.Value
        ?? context.User.Identity?.Name;

    /// <summary>Returns the first update of an empty room, or null, within 30 seconds. Several replicas may call it,
    /// and one result is stored, which needs a majority. The room's clients wait for that.</summary>
    public Func<string, CancellationToken, ValueTask<byte[]?>>? Seed { get; init; }

    /// <summary>Runs at the replica that received a new update, once it is on that replica's disk. Its sender
    /// waits for up to 30 seconds. Calls for different senders run concurrently.</summary>
    /// <remarks>After a call that failed, or that a crash may have prevented, it runs again with the whole room and no
    /// user. So it sees each edit at least once.</remarks>
    public Func<YjsChange, ValueTask>? OnChange { get; init; }

    /// <summary>Whether a room keeps deleted content, as <c>gc: false</c> does in Yjs. Once it is true for a room, that
    /// is stored with the room. By default none does.</summary>
    public Func<string, bool>? KeepDeleted { get; init; }

    /// <summary>Origins such as <c>https://app.example.com</c> whose pages may connect, in addition to the endpoint's
    /// own. A request without an <c>Origin</c> header does not come from a page, and is allowed.</summary>
    public IReadOnlyList<string> AllowedOrigins { get; init; } = [];

    /// <summary>How many replicas, at most all members, must store a client's edits before its next messages are read.
    /// If too few do so in time, the client is disconnected. The default is 1, so that people keep editing at a cut-off
    /// replica. Confirmations and <see cref="YjsExtensions.ApplyYjsUpdateAsync"/> wait for a majority in any case,
    /// unless <see cref="NamedDocumentOptions.Copies"/> is set.</summary>
    public int Copies { get; init; } = 1;

    /// <summary>The size up to which a room accepts insertions, which also limits a message with edits. From 1 KiB to
    /// 256 MiB; the default is 64 MiB.</summary>
    public int MaxRoomBytes { get; init; } = 64 << 20;

    /// <summary>How much may wait to be sent to a client, apart from the largest message, before the client is
    /// disconnected. From 1 KiB to 256 MiB; the default is 16 MiB.</summary>
    public int MaxQueuedBytes { get; init; } = 16 << 20;

    internal Timeouts Timeouts { get; init; } = Timeouts.Default;

    internal void Validate()
    {
        ArgumentNullException.ThrowIfNull(IdentifyUser);
        ArgumentNullException.ThrowIfNull(AllowedOrigins);
        ArgumentOutOfRangeException.ThrowIfLessThan(Copies, 1);
        ValidateSize(MaxRoomBytes, nameof(MaxRoomBytes));
        ValidateSize(MaxQueuedBytes, nameof(MaxQueuedBytes));
        foreach (string origin in AllowedOrigins)
        {
            if (!Uri.TryCreate(origin, UriKind.Absolute, out Uri? uri)
                || !origin.Equals($"{uri.Scheme}://{uri.Authority}", StringComparison.OrdinalIgnoreCase))
            {
                throw new ArgumentException(
                    $"AllowedOrigins contains '{origin}'. Write each origin as a browser sends it, such as "
                    + "https://app.example.com: without a wildcard, default port, path or final slash.");
            }
        }
    }

    private static void ValidateSize(int bytes, string name)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(bytes, 1 << 10, name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes, 256 << 20, name);
    }
}
