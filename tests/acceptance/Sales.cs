using CoreEngine.Recipes.Outbox;

/// <summary>Records each sale, and sends its invoice to another system.</summary>
[Replicated(Deterministic = true)]
sealed partial class Sales : ReplicatedOutbox
{
    private readonly List<string> _ids = [];

    [Query]
    public List<string> All() => _ids;

    [Command]
    public int Sell(string id, string customer)
    {
        Emit(key: customer, payload: id);
        _ids.Add(id);
        return _ids.Count;
    }
}

sealed record Sale(string Customer);
