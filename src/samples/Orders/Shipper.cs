/// <summary>Ships waiting orders once a second, on the leader only.</summary>
sealed class Shipper(IGroup<Orders> orders, ILogger<Shipper> logger) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            Leadership leadership;
            try
            {
                leadership = await orders.Group.WaitForLeadershipAsync(stopping);
            }
            catch (InvalidOperationException) when (orders.Group.Members.IsRemoved)
            {
                continue; // The exception would stop the host, which may still have to hand over other groups.
            }

            var (_, waiting) = await orders.QueryAsync(machine => machine.Unshipped(), Read.Linearizable, stopping);
            if (waiting is { Count: > 0 } && !leadership.Lost.IsCancellationRequested)
            {
                // A real carrier would get the fencing token, to turn away a deposed leader, and the order numbers,
                // to ignore repeats: if the command below does not commit, these orders come up again.
                logger.LogInformation("Shipping {Count} orders, token {Token}", waiting.Count, leadership.FencingToken);
                await orders.ProposeAsync(new Ship([.. waiting.Select(order => order.Number)]), stopping);
            }
        }
    }
}
