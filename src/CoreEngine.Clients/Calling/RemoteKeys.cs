using System;
using System.Collections.Immutable;
using System.IO;
using System.Security.Cryptography;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Serving;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using CoreEngine.Hosting.DataProtection;
using CoreEngine.IO;
using CoreEngine.Model;
using Google.Protobuf;

namespace CoreEngine.Clients.Calling;

/// <summary>A client's copy of the key ring. Linearizable reads replace it whole, and it is kept through an outage.
/// </summary>
internal sealed class RemoteKeys(Caller caller, string name) : IKeyStore
{
    private const int RestartsMax = 8;

    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>A query that has thrown will throw again, until the ring or the replica changes.</summary>
    private static readonly TimeSpan FailureDelay = TimeSpan.FromSeconds(10);

    private readonly string _service = Call.NameOf(new(ServiceKind.Keys, name));
    private readonly Lock _gate = new();
    private volatile Copy? _copy;
    private volatile string? _outage;

    /// <summary>What the last read has thrown on the replica, or null.</summary>
    private volatile string? _failure;

    public string Name => name;

    public ImmutableList<string> Elements => _copy?.Elements ?? [];

    public bool HasLoaded => _copy is not null;

    /// <summary>The link finds out when the group answers again.</summary>
    public string? OutageCause =>
        caller.Link.Current?.Find(_service) is { Problem: "" } && Ambient.TickCount >= RetryAtMs ? null : _outage;

    /// <summary>For readiness, beside the link's problem.</summary>
    internal string? Problem => _failure is { } failure ? $"the cookie keys cannot be read: {failure}"
        : HasLoaded ? null
        : "the cookie keys have not been loaded";

    private long RetryAtMs { get; set; }

    public string? TryCatchUp()
    {
        if (OutageCause is { } cause)
        {
            return cause;
        }

        // The first read also waits for the first connection.
        var terms = new CallTerms(HasLoaded ? ReadTimeout : WriteTimeout, MayRepeat: true) { HasDeadline = true };
        return Record(Ambient.Block(LoadAsync(Query(from: 0), terms)));
    }

    public void Commit(KeyRingChange change)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(change, KeyRingJson.Default.KeyRingChange);
        var call = new Call
        {
            Service = _service,
            Command = new() { Method = KeyRingMethod.Change, Arguments = Bytes.Share(json) },
        };
        var terms = new CallTerms(WriteTimeout, MayRepeat: true) { HasDeadline = true };
        Answer answer = Ambient.Block(caller.CallAsync(call, terms, default));
        CommandReply? reply = answer.Checked?.Command;
        if (reply?.Outcome != CommandReply.Types.Outcome.Applied)
        {
            string cause = reply?.Error ?? answer.Cause;
            _ = Record(reply?.Outcome == CommandReply.Types.Outcome.Rejected ? null : cause);
            string doubt = answer.MayHaveRun ? ", which may still take effect" : "";
            throw new IOException($"Group '{name}' did not confirm the key ring's change{doubt}. {cause}");
        }

        // A revocation must hold on this instance once it has returned.
        _outage = null;
        _ = TryCatchUp();
    }

    /// <summary>Runs until the link stops.</summary>
    internal async Task WatchAsync()
    {
        using IDisposable? slot = caller.Watches.TryTake();
        while (!caller.Link.IsStopped)
        {
            Call call = Query(from: 0);
            call.Query.Unless = _failure is null && _copy is { } copy ? copy.Hash : ByteString.Empty;
            if (await LoadAsync(call, new(WriteTimeout, MayRepeat: true)).ConfigureAwait(false) is not null
                && !caller.Link.IsStopped)
            {
                await Ambient.Delay(_failure is null ? RetryDelay : FailureDelay).ConfigureAwait(false);
            }
        }
    }

    /// <summary>A replica of 0.6.0 ignores the range, and returns the whole ring as an array.</summary>
    private static KeyRingPage PageOf(ReadOnlySpan<byte> json) => json is [(byte)'[', ..]
        ? new("", Count: 0, JsonSerializer.Deserialize(json, KeyRingJson.Default.ImmutableListString)!)
        : JsonSerializer.Deserialize(json, KeyRingJson.Default.KeyRingPage)!;

    private Call Query(int from)
    {
        byte[] range = JsonSerializer.SerializeToUtf8Bytes(new(from), KeyRingJson.Default.KeyRingRange);
        var query = new QueryRequest { Method = KeyRingMethod.Elements, Arguments = Bytes.Share(range) };
        return new() { Service = _service, Query = query };
    }

    private string? Record(string? cause)
    {
        RetryAtMs = Ambient.TickCount + (long)ReadTimeout.TotalMilliseconds;
        return _outage = cause;
    }

    /// <summary>Reads the first page, and the others if the ring has changed. It begins again if the ring changes
    /// between two pages.</summary>
    /// <returns>Why there are no keys, or null.</returns>
    private async Task<string?> LoadAsync(Call call, CallTerms terms)
    {
        (Copy? part, string version) = (null, "");
        for (int restarts = 0; restarts <= RestartsMax; call = Query(part?.Elements.Count ?? 0))
        {
            Answer answer = await caller.CallAsync(call, terms, default).ConfigureAwait(false);
            if (answer.Reply?.Query is not { IsGranted: true } reply)
            {
                return CauseOf(answer);
            }

            SessionToken at = reply.Evidence.ToResult().Token;
            part ??= new(at, Bytes.Share(SHA256.HashData(reply.Result.Span)), []);
            if (_copy is { } same && same.Hash == part.Hash)
            {
                return Adopt(same with { At = part.At });
            }

            KeyRingPage page = PageOf(reply.Result.Span);
            if (!part.Elements.IsEmpty && page.Version != version)
            {
                (part, restarts) = (null, restarts + 1);
                continue;
            }

            (part, version) = (part with { Elements = part.Elements.AddRange(page.Elements) }, page.Version);
            if (part.Elements.Count >= page.Count)
            {
                return Adopt(part);
            }
        }

        return "the key ring kept changing while it was read";
    }

    private string CauseOf(in Answer answer)
    {
        string? failure = _failure = answer.Reply?.Failure?.Message;
        return answer.Reply?.Query?.Error ?? failure ?? answer.Cause;
    }

    private string? Adopt(Copy copy)
    {
        lock (_gate)
        {
            // The watch and a read can overtake each other.
            if (_copy is not { } old || old.At.Join(copy.At) == copy.At || !old.At.IsValid)
            {
                _copy = copy.Hash == _copy?.Hash ? _copy with { At = copy.At } : copy;
            }
        }

        return _outage = _failure = null;
    }

    /// <param name="Hash">That of the first page.</param>
    private sealed record Copy(SessionToken At, ByteString Hash, ImmutableList<string> Elements);
}
