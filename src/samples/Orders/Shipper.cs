/// <summary>Ships waiting orders once a second, on the leader only.</summary>
sealed class Shipper(IGroup<Orders> orders, ILogger<Shipper> logger) : ILeaderService
{
    public async Task RunAsync(Leadership leadership, CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            var unshipped = await orders.UnshippedAsync(stopping);
            if (unshipped is { IsGranted: true, Value: { Count: > 0 } waiting } && !stopping.IsCancellationRequested)
            {
                // A real carrier would get the fencing token, to turn away a deposed leader, and the order numbers,
                // to ignore repeats: if the command below does not commit, these orders come up again.
                logger.LogInformation("Shipping {Count} orders, token {Token}", waiting.Count, leadership.FencingToken);
                _ = await orders.ShipAsync([.. waiting.Select(order => order.Number)], stopping);
            }
        }
    }
}
