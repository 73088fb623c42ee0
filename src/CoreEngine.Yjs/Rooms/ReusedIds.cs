using System.Collections.Generic;
using System.Collections.Immutable;
using System.Globalization;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Yjs.Rooms;

/// <summary>The client IDs under which a room has received two different edits. Thread-safe.</summary>
internal sealed class ReusedIds(Document document)
{
    private const int CountMax = 256;

    private readonly DocumentFields _fields = document.Fields("reused");
    private ImmutableHashSet<long> _all = [];
    private ImmutableHashSet<long> _stored = [];

    /// <summary>Only grows.</summary>
    internal ImmutableHashSet<long> All => _all;

    internal void Add(IEnumerable<long> ids) =>
        ImmutableInterlocked.Update(ref _all, all => all.Union(ids.Except(all).Take(CountMax - all.Count)));

    internal async Task LoadAsync()
    {
        _stored = [.. Outcomes.Granted(await _fields.ReadAsync().ConfigureAwait(false))!.Keys
            .Select(static key => long.Parse(key, CultureInfo.InvariantCulture))];
        Add(_stored);
    }

    /// <summary>A refused write is left to the next call, because a room must accept deletions at full memory.
    /// </summary>
    internal async Task SaveAsync()
    {
        foreach (long id in _all.Except(_stored))
        {
            string key = id.ToString(CultureInfo.InvariantCulture);
            DocumentReceipt receipt = await _fields.SetAsync(key, "1", copies: 1).ConfigureAwait(false);
            _stored = receipt.Outcome == Outcome.Acknowledged ? _stored.Add(id) : _stored;
        }
    }
}
