using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;
using CoreEngine.Recipes.Tests.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Histories;

/// <summary>What the manual asks of an HTTP endpoint: it refuses stale tokens and skips IDs that it knows.</summary>
internal sealed class FencingEndpoint
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, string> _applied = [];
    private ulong _fence;

    internal List<string> Texts
    {
        get
        {
            lock (_gate)
            {
                return [.. _applied.Values];
            }
        }
    }

    internal DeliveryResult Deliver(CertifiedEffect effect)
    {
        lock (_gate)
        {
            if (effect.Certificate.FencingToken < _fence)
            {
                return new(DeliveryStatus.Fenced);
            }

            _fence = effect.Certificate.FencingToken;
            _ = _applied.TryAdd(effect.Certificate.Id, effect.Text);
            return DeliveryResult.Applied;
        }
    }
}

/// <summary>Keeps a copy of a <see cref="Mailer"/>'s state and a stored position, as the manual describes.</summary>
internal sealed partial class FeedConsumer
{
    private string? _position;

    internal List<string> Texts { get; private set; } = [];

    /// <returns>False if the replica is behind, or the consumer must start again.</returns>
    internal async Task<bool> TryCatchUpAsync(Group group)
    {
        _ = FeedPosition.TryParse(_position, out FeedPosition after);
        try
        {
            await foreach (FeedItem item in group.ReadFeedAsync(after, follow: false))
            {
                if (item.Snapshot is { } snapshot)
                {
                    var copy = new Mailer();
                    await ((IStateMachine)copy).RestoreAsync(snapshot, default);
                    Texts = copy.State;
                }
                else if (MailIn(item.Command.Span) is { Success: true } mail)
                {
                    Texts.Add(mail.Groups[1].Value);
                }

                _position = item.Position.ToString();
            }

            return true;
        }
        catch (FeedException error)
            when (error.Refusal.Code is RefusalCode.ForeignFeedPosition or RefusalCode.FutureFeedPosition)
        {
            (_position, Texts) = (null, []);
            return false;
        }
        catch (FeedException error) when (error.Refusal.Code == RefusalCode.NotReached)
        {
            return false;
        }
    }

    private static Match MailIn(ReadOnlySpan<byte> command) =>
        MailText.Match(System.Text.Encoding.Latin1.GetString(command));

    [GeneratedRegex("\"Text\":\"(\\w+)\"")]
    private static partial Regex MailText { get; }
}

/// <summary>A user of a local document. Each edit also counts itself and adds its name to a log, so any state of the
/// document shows which edits it has and what they must have left.</summary>
internal sealed class Shopper
{
    private readonly List<string> _unsent = [];
    private LocalDocument _local = new("notes");
    private LocalTextEditor _editor;
    private bool _wasWarned;
    private int? _history;

    internal Shopper() => _editor = _local.Edit(_local.Text("body"));

    /// <summary>How often it was told of a new history while it had unsent edits.</summary>
    internal int Carried { get; private set; }

    /// <summary>How often it was told of a new history.</summary>
    internal int Noticed { get; private set; }

    internal void Edit(int number, Prng random)
    {
        IReadOnlyList<string> cart = _local.View.Read(_local.Set("cart"));
        bool removes = cart.Count > 0 && random.Chance(1, 3);
        string item = removes ? cart[(int)random.Between(0, cart.Count)] : $"item{number}";
        _unsent.Add($"{(removes ? '-' : '+')}{item} {number}");
        DocumentChange change = new DocumentChange().Add(_local.Set("log"), _unsent[^1])
            .Add(_local.Counter("edits"), 1);
        change = removes ? change.Remove(_local.Set("cart"), item) : change.Add(_local.Set("cart"), item);
        Assert.True(_local.Commit(change).IsApplied);
        _editor.Text.Insert(random.Chance(1, 2) ? 0 : _editor.Text.Length, $"[{number}]");
        Assert.True(_editor.Flush().IsApplied);
    }

    internal void Reload()
    {
        _local = LocalDocument.Load(_local.Save());
        _editor = _local.Edit(_local.Text("body"));
    }

    /// <summary>The reply is lost.</summary>
    internal async Task SendAsync(Document notes, int copies) =>
        _ = await notes.ImportAsync(_local.ExportPending(), copies);

    internal async Task SyncAsync(Document notes, int copies, int history)
    {
        await UntilAsync(async () =>
        {
            DocumentReceipt receipt = await notes.ImportAsync(_local.ExportPending(), copies);
            Reading<byte[]> reply = await notes.ExportAsync(_local.Version());
            LocalResult result = reply.IsGranted ? _local.Import(reply.Value) : new(reply.Refusal);
            bool isNews = _history is not null && _history != history;
            Assert.True(!reply.IsGranted || result.HistoryChanged == isNews, "A client mistakes its history.");
            _history = reply.IsGranted ? history : _history;
            Noticed += result.HistoryChanged ? 1 : 0;
            Carried += result.HistoryChanged && _local.PendingChanges > 0 ? 1 : 0;
            _wasWarned |= result.AffectedChanges > 0;
            return receipt.Refusal == default && result.IsApplied && _local.PendingChanges == 0;
        });
        _ = _editor.Pull();
        Check(LocalDocument.Load((await notes.ExportAsync([])).Value));
        _unsent.Clear();
        _wasWarned = false;
    }

    private static IEnumerable<string> ItemsOf(IEnumerable<string> edits, char sign) =>
        edits.Where(edit => edit[0] == sign).Select(edit => edit[1..].Split(' ')[0]);

    private void Check(LocalDocument stored)
    {
        IReadOnlyList<string> log = stored.View.Read(stored.Set("log")), cart = stored.View.Read(stored.Set("cart"));
        string body = stored.View.Read(stored.Text("body"));
        Assert.True(log.Count == stored.View.Read(stored.Counter("edits")), "An edit was counted twice or never.");
        Assert.True(!_unsent.Except(log).Any(), "An unsent edit vanished.");
        Assert.True(
            _unsent.All(edit => body.Contains($"[{edit.Split(' ')[1]}]", StringComparison.Ordinal)),
            "Unsent text vanished.");
        Assert.True(!ItemsOf(log, '+').Except(ItemsOf(log, '-')).Except(cart).Any(), "A removal hit another item.");
        Assert.True(_wasWarned || !ItemsOf(_unsent, '-').Intersect(cart).Any(), "A removal was dropped silently.");

        // Another client's import whose outcome was unknown may have arrived since the reply.
        if (log.Count == _local.View.Count(_local.Set("log")))
        {
            Assert.Equal(cart, _local.View.Read(_local.Set("cart")));
        }

        Assert.Equal(_local.View.Read(_local.Text("body")), _editor.Text.ToString());
    }
}
