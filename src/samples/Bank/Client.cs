/// <summary>Trusts no replica. It has only an address, the members' public keys and the group's identity.</summary>
sealed class Client(HttpClient http, TrustedKeys keys, ClusterId cluster, uint group)
{
    public async Task<string> DepositAsync(uint replica, int amount)
    {
        var deposit = new Deposit(Guid.NewGuid(), amount);
        using HttpResponseMessage response = await http.PostAsJsonAsync($"/replicas/{replica}/deposits", deposit);
        if (!response.IsSuccessStatusCode)
        {
            return $"no answer, so the deposit may or may not count: {await response.Content.ReadAsStringAsync()}";
        }

        Answer answer = (await response.Content.ReadFromJsonAsync<Answer>())!;
        CommitProof proof = CommitProof.Parse(answer.Proof);
        var method = Account.Methods.Deposit;
        return proof.TryVerifyTypedReply(
            keys, cluster, group, new(deposit.Id, amount), method.Arguments, answer.Balance, method.Result, out _,
            out string? error)
            ? $"balance {answer.Balance}, verified"
            : $"balance {answer.Balance}, NOT TRUSTED: {error}";
    }
}
