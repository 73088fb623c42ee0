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
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    private readonly string _service = Call.NameOf(new(ServiceKind.Keys, name));
    private readonly Lock _gate = new();
    private volatile Copy? _copy;
    private volatile string? _outage;

    public string Name => name;

    public ImmutableList<string> Elements => _copy?.Elements ?? [];

    public bool HasLoaded => _copy is not null;

    /// <summary>The link finds out when the group answers again.</summary>
    public string? OutageCause =>
        caller.Link.Current?.Find(_service) is { Problem: "" } && Ambient.TickCount >= RetryAtMs ? null : _outage;

    private long RetryAtMs { get; set; }

    public string? TryCatchUp()
    {
        if (OutageCause is { } cause)
        {
            return cause;
        }

        // The first read also waits for the first connection.
        var terms = new CallTerms(HasLoaded ? ReadTimeout : WriteTimeout, MayRepeat: true) { HasDeadline = true };
        return Record(Adopt(Ambient.Block(caller.CallAsync(Query(), terms, default))));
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
        while (!caller.Link.IsStopped)
        {
            Call call = Query();
            call.Query.Unless = _copy?.Hash ?? ByteString.Empty;
            Answer answer = await caller.CallAsync(call, new(WriteTimeout, MayRepeat: true), default)
                .ConfigureAwait(false);
            if (Adopt(answer) is not null && !caller.Link.IsStopped)
            {
                await Ambient.Delay(RetryDelay).ConfigureAwait(false);
            }
        }
    }

    private Call Query() => new() { Service = _service, Query = new() { Method = KeyRingMethod.Elements } };

    private string? Record(string? cause)
    {
        RetryAtMs = Ambient.TickCount + (long)ReadTimeout.TotalMilliseconds;
        return _outage = cause;
    }

    /// <returns>Why the answer has no keys, or null.</returns>
    private string? Adopt(in Answer answer)
    {
        if (answer.Reply?.Query is not { IsGranted: true } reply)
        {
            return answer.Reply?.Query?.Error ?? answer.Reply?.Failure?.Message ?? answer.Cause;
        }

        SessionToken at = reply.Evidence.ToResult().Token;
        ByteString hash = Bytes.Share(SHA256.HashData(reply.Result.Span));
        lock (_gate)
        {
            // The watch and a read can overtake each other.
            if (_copy is not { } old || old.At.Join(at) == at || !old.At.IsValid)
            {
                _copy = new(at, hash, hash == _copy?.Hash ? Elements
                    : JsonSerializer.Deserialize(reply.Result.Span, KeyRingJson.Default.ImmutableListString)!);
            }
        }

        return _outage = null;
    }

    private sealed record Copy(SessionToken At, ByteString Hash, ImmutableList<string> Elements);
}
